// Copies the users and roles of a running etcd cluster. etcd does not give out passwords, so the operator supplies them.
import { CoppiceError, type Permission, type UserChange } from '@coppice/protocol'
import { hashPassword } from '../auth/passwords.ts'
import { addUser, decodeAnswer, encodeRequest, requestFor, storedPermission } from '../auth/requests.ts'
import { Code, EtcdError, hasCode, invalidArgument } from '../errors.ts'
import * as pb from '../schema/auth.ts'
import { Empty } from '../schema/kv.ts'
import type { SourceClient } from './source.ts'
import type { ImportedUsers, UsersTarget } from './types.ts'

/** An import may be repeated, and etcd 3.4 stores permissions whose ranges are empty. */
const TOLERATED = ['userExists', 'roleExists', 'emptyRange'] as const
const NONE = { users: [], roles: [] }

interface Names {
  readonly users: readonly string[]
  readonly roles: readonly string[]
}

/**
 * Reads and checks everything, and changes nothing. Returns the function that makes the copy. `login` is the user as
 * whom the import has logged in to etcd.
 */
export async function prepareUsers(
  source: SourceClient,
  target: UsersTarget | undefined,
  login: { readonly name: string; readonly password: string } | undefined,
): Promise<() => Promise<ImportedUsers>> {
  const names = await namesIn(source)
  const given = target?.passwords ?? new Map<string, string>()
  const skip = (whyNotCopied: string | null) => {
    // An operator who supplies passwords relies on the users.
    if (given.size > 0) throw invalidArgument(`the users cannot be copied, so nothing was: ${whyNotCopied}`)
    const notCopied = names ?? { users: null, roles: null }
    return async () => ({ ...NONE, withoutPassword: [], withOtherPassword: [], notCopied, whyNotCopied })
  }
  if (names === undefined) return skip('log in to etcd as a user with the role root')
  const unknown = [...given.keys()].filter((name) => !names.users.includes(name))
  if (unknown.length > 0)
    throw invalidArgument(
      `etcd has no user ${unknown.map((name) => JSON.stringify(name)).join(', ')}, so nothing was copied: correct the file of passwords`,
    )
  if (target === undefined || names.users.length + names.roles.length === 0) return skip(null)
  const refusal = await refusalOf(target)
  if (refusal !== undefined) return skip(refusal)
  const passwords = new Map(login === undefined ? given : [[login.name, login.password], ...given])
  const withOtherPassword = await refusedBy(source, given)
  const requests: string[] = []
  for await (const change of changesOf(source, names, passwords)) requests.push(encodeRequest(requestFor(change)))
  return async () => {
    for (const [i, request] of requests.entries()) {
      const result = await target.tokens.askUsers(request)
      // The group has failed to switch to the data format that users need.
      if (i === 0 && result.users === undefined) return skip(result.message)()
      decodeAnswer(result, TOLERATED)
    }
    const withoutPassword = names.users.filter((name) => !passwords.has(name))
    return { ...names, withoutPassword, withOtherPassword, notCopied: NONE, whyNotCopied: null }
  }
}

/** Returns undefined if etcd refuses, because only its role root may list users and roles. */
async function namesIn(source: SourceClient): Promise<Names | undefined> {
  try {
    const { users } = await source.call('Auth/UserList', Empty, pb.UsersResponse, {})
    const { roles } = await source.call('Auth/RoleList', Empty, pb.RolesResponse, {})
    return { users, roles }
  } catch (error) {
    if (!(error instanceof EtcdError) || error.code === Code.UNAVAILABLE) throw error
    return [Code.UNIMPLEMENTED, Code.FAILED_PRECONDITION].some((code) => hasCode(error, code)) ? NONE : undefined
  }
}

/** Returns the users whose passwords etcd refuses. An etcd with authentication disabled checks none. */
async function refusedBy(source: SourceClient, passwords: ReadonlyMap<string, string>): Promise<string[]> {
  const refused: string[] = []
  for (const [name, password] of passwords) {
    try {
      await source.logIn({ name, password })
    } catch (error) {
      if (hasCode(error, Code.FAILED_PRECONDITION)) return []
      // The code is UNKNOWN for a user who has no password.
      if (!hasCode(error, Code.INVALID_ARGUMENT) && !hasCode(error, Code.UNKNOWN)) throw error
      refused.push(name)
    }
  }
  return refused
}

async function refusalOf({ tokens }: UsersTarget): Promise<string | undefined> {
  try {
    return decodeAnswer(await tokens.askUsers(encodeRequest({ kind: 'status' }))).cannotStore
  } catch (error) {
    if (!(error instanceof CoppiceError) || error.code !== 'UNAUTHORIZED') throw error
    return 'users need a cluster that "coppice secure" has secured, and an import with --data or an admin token'
  }
}

async function* changesOf(
  source: SourceClient,
  names: Names,
  passwords: ReadonlyMap<string, string>,
): AsyncGenerator<UserChange> {
  for (const role of names.roles) {
    yield { kind: 'role.add', role }
    const { perm } = await source.call('Auth/RoleGet', pb.RoleRequest, pb.PermissionsResponse, { role })
    for (const permission of combined(perm.map(storedPermission)))
      yield { kind: 'role.grant-permission', role, permission }
  }
  for (const user of names.users) {
    yield addUser(user, null)
    const password = passwords.get(user)
    if (password !== undefined) yield { kind: 'user.passwd', user, password: await hashPassword(user, password) }
    const { roles } = await source.call('Auth/UserGet', pb.NameRequest, pb.RolesResponse, { name: user })
    for (const role of roles) yield { kind: 'user.grant-role', user, role }
  }
}

/** A role of etcd can have several permissions for one range, which add up. */
function combined(permissions: readonly Permission[]): Iterable<Permission> {
  const byRange = new Map<string, Permission>()
  for (const each of permissions) {
    const range = `${each.key} ${each.rangeEnd}`
    const { access } = byRange.get(range) ?? each
    byRange.set(range, access === each.access ? each : { ...each, access: 'readwrite' })
  }
  return byRange.values()
}
