// Translates between etcd's Auth messages and the group's requests about users and roles.
import { randomUUID } from 'node:crypto'
import { MAX_KEY_BYTES, parseUsersRequest } from '@coppice/protocol'
import type { PasswordHash, Permission, UserChange, UsersAnswer, UsersFailure, UsersRequest } from '@coppice/protocol'
import { tokenHash, userCertificateToken } from '@coppice/runtime'
import type { KeyRange } from '@coppice/vkv/etcd'
import { Code, EtcdError, invalidArgument } from '../errors.ts'
import type * as pb from '../schema/auth.ts'
import { asBuffer } from '../schema/fields.ts'
import type { Decoded } from '../schema/message.ts'

/** A user's tokens contain the name, and must fit into the 255 characters that a handshake allows. */
const MAX_NAME_BYTES = 128
/** In the order of etcd's enum. */
const ACCESS = ['read', 'write', 'readwrite'] as const

const ERRORS: Readonly<Record<UsersFailure, ConstructorParameters<typeof EtcdError>>> = {
  userExists: [Code.FAILED_PRECONDITION, 'etcdserver: user name already exists'],
  userNotFound: [Code.FAILED_PRECONDITION, 'etcdserver: user name not found'],
  roleExists: [Code.FAILED_PRECONDITION, 'etcdserver: role name already exists'],
  roleNotFound: [Code.FAILED_PRECONDITION, 'etcdserver: role name not found'],
  roleNotGranted: [Code.FAILED_PRECONDITION, 'etcdserver: role is not granted to the user'],
  permissionNotGranted: [Code.FAILED_PRECONDITION, 'etcdserver: permission is not granted to the role'],
  rootIsProtected: [Code.INVALID_ARGUMENT, 'etcdserver: invalid auth management', 'the user root keeps the role root'],
  emptyRange: [Code.INVALID_ARGUMENT, 'etcdserver: invalid auth management', 'the range contains no key'],
  secretInUse: [Code.FAILED_PRECONDITION, 'another user has the same credentials'],
  full: [Code.RESOURCE_EXHAUSTED, 'the users and roles have reached their limit of 8 MiB: delete some'],
}

export function addUser(user: string, password: PasswordHash | null): UserChange {
  if (Buffer.byteLength(user) > MAX_NAME_BYTES)
    throw invalidArgument(
      `the user name that begins with ${JSON.stringify(user.slice(0, 32))} is longer than ${MAX_NAME_BYTES} bytes`,
    )
  return { kind: 'user.add', user, certificateHash: tokenHash(userCertificateToken(user)), password }
}

export function requestFor(change: UserChange): UsersRequest {
  return { kind: 'change', id: randomUUID(), change }
}

/** Throws if the group would refuse the request as malformed. */
export function encodeRequest(request: UsersRequest): string {
  const text = JSON.stringify(request)
  const parsed = parseUsersRequest(text)
  if (typeof parsed === 'string') throw invalidArgument(`invalid ${parsed}`)
  return text
}

/** Throws etcd's error for a failure that is not `tolerated`. */
export function decodeAnswer(
  { users, message }: { readonly users?: string | undefined; readonly message: string },
  tolerated: readonly UsersFailure[] = [],
): UsersAnswer {
  if (users === undefined) throw new EtcdError(Code.FAILED_PRECONDITION, message)
  const answer = JSON.parse(users) as UsersAnswer
  if (answer.failure === undefined || tolerated.includes(answer.failure)) return answer
  throw new EtcdError(...ERRORS[answer.failure])
}

export function storedRange({ key, rangeEnd }: KeyRange): Omit<Permission, 'access'> {
  if (key.length > MAX_KEY_BYTES || rangeEnd.length > MAX_KEY_BYTES + 1)
    throw invalidArgument(`a key in a permission is longer than ${MAX_KEY_BYTES} bytes`)
  return { key: asBuffer(key).toString('hex'), rangeEnd: asBuffer(rangeEnd).toString('hex') }
}

export function storedPermission(permission: Decoded<typeof pb.Permission>): Permission {
  return { ...storedRange(permission), access: ACCESS[permission.permType]! }
}

export function etcdPermission({ key, rangeEnd, access }: Permission): Decoded<typeof pb.Permission> {
  return { permType: ACCESS.indexOf(access), key: Buffer.from(key, 'hex'), rangeEnd: Buffer.from(rangeEnd, 'hex') }
}
