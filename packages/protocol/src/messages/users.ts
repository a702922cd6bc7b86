// Requests about the users and roles of a group (PROTOCOL 10). They travel as JSON text in the messages `tokens` and
// `tokensAnswer`. The schema is built on first use, so that the bundles of clients leave it out.
import * as z from 'zod/mini'
import { MAX_KEY_BYTES } from '../cluster/limits.ts'

/** The role that allows everything, and the user who cannot lose it. */
export const ROOT = 'root'
/** The longest name of a user or a role in a request, in UTF-16 code units. */
export const MAX_USER_NAME_CHARS = 256

function buildSchema() {
  const name = z.string().check(z.maxLength(MAX_USER_NAME_CHARS))
  const hash = z.string().check(z.regex(/^[0-9a-f]{64}$/))
  /** Bytes as hex, which sorts like the bytes. A bound may be one byte longer than a key. */
  const bound = z.string().check(
    z.maxLength(2 * (MAX_KEY_BYTES + 1)),
    z.regex(/^[0-9a-f]*$/),
    z.refine((text) => text.length % 2 === 0),
  )
  /** As in etcd, an empty `rangeEnd` means the key alone, and a zero byte means all keys from `key` on. */
  const range = { key: bound, rangeEnd: bound }
  const permission = z.strictObject({ ...range, access: z.enum(['read', 'write', 'readwrite']) })
  /** `hash` is the SHA-256 of the login token, which `kdf` derives from the password and the salt. */
  const password = z.nullable(z.strictObject({ kdf: z.literal('scrypt-14-8-1'), salt: hash, hash }))
  const change = z.discriminatedUnion('kind', [
    /** `certificateHash` is the SHA-256 of the token that stands for the user's certificates. */
    z.strictObject({ kind: z.literal('user.add'), user: name.check(z.minLength(1)), certificateHash: hash, password }),
    z.strictObject({ kind: z.literal('user.passwd'), user: name, password }),
    z.strictObject({ kind: z.literal('user.delete'), user: name }),
    z.strictObject({ kind: z.literal('user.grant-role'), user: name, role: name }),
    z.strictObject({ kind: z.literal('user.revoke-role'), user: name, role: name }),
    z.strictObject({ kind: z.literal('role.add'), role: name.check(z.minLength(1)) }),
    z.strictObject({ kind: z.literal('role.delete'), role: name }),
    z.strictObject({ kind: z.literal('role.grant-permission'), role: name, permission }),
    z.strictObject({ kind: z.literal('role.revoke-permission'), role: name, ...range }),
  ])
  /** A server that asks for a client names the hash of the client's token, and gets only that client's rights. */
  const onBehalfOf = z.optional(hash)
  return z.discriminatedUnion('kind', [
    /** A retry has the same `id`, and is not applied again. */
    z.strictObject({
      kind: z.literal('change'),
      onBehalfOf,
      id: z.string().check(z.minLength(1), z.maxLength(64)),
      change,
    }),
    /** `status` returns only the revision. Only servers may ask for a `password`. */
    z.strictObject({ kind: z.enum(['status', 'users', 'roles']), onBehalfOf }),
    z.strictObject({ kind: z.enum(['user', 'role', 'password']), onBehalfOf, name }),
  ])
}

let schema: ReturnType<typeof buildSchema> | undefined

/** A change of the users and roles, or a query about them. */
export type UsersRequest = z.infer<ReturnType<typeof buildSchema>>
/** A change of a user or a role. Its kind is also its action in the audit log. */
export type UserChange = Extract<UsersRequest, { kind: 'change' }>['change']
/** What a role allows for one key or range. */
export type Permission = Extract<UserChange, { kind: 'role.grant-permission' }>['permission']
/** What a group stores in place of a password. */
export type PasswordHash = NonNullable<Extract<UserChange, { kind: 'user.passwd' }>['password']>

/** Why a request about users and roles has had no effect. */
export type UsersFailure =
  | 'userExists'
  | 'userNotFound'
  | 'roleExists'
  | 'roleNotFound'
  | 'roleNotGranted'
  | 'permissionNotGranted'
  | 'rootIsProtected'
  | 'emptyRange'
  | 'secretInUse'
  | 'full'

/** The result of a `UsersRequest`. */
export interface UsersAnswer {
  readonly failure?: UsersFailure
  /** The index of the newest entry that changed a user or a role, or 0. */
  readonly revision?: number
  /** For `status`: why a change would fail, because the group cannot switch to the data format that users need. */
  readonly cannotStore?: string | undefined
  /** All users, all roles, or the roles of one user. */
  readonly names?: readonly string[]
  readonly permissions?: readonly Permission[]
  readonly password?: PasswordHash | null
}

/** Returns the request, or the reason why it is malformed. */
export function parseUsersRequest(text: string): UsersRequest | string {
  let json: unknown
  try {
    json = JSON.parse(text)
  } catch {
    return 'the request is not JSON'
  }
  const { data, error } = (schema ??= buildSchema()).safeParse(json)
  return data ?? `${String(error.issues[0]!.path.at(-1) ?? 'request')}: ${error.issues[0]!.message}`
}

/** Describes a change for the audit log, which holds no keys and no secrets. */
export function auditDetailsOf(change: UserChange): Record<string, string> {
  return {
    ...('user' in change && { user: change.user }),
    ...('role' in change && { role: change.role }),
    ...('permission' in change && { access: change.permission.access }),
  }
}
