// The Auth service. The replica decides who may see and change users and roles. Only `coppice secure` turns
// authentication on, and nothing turns it off.
import {
  auditDetailsOf,
  ROOT,
  type Permission,
  type UserChange,
  type UsersAnswer,
  type UsersRequest,
} from '@coppice/protocol'
import type { AuditAction } from '@coppice/protocol/internal/helpers'
import { tokenHash } from '@coppice/runtime'
import { logIn } from '../auth/login.ts'
import { addUser, encodeRequest, etcdPermission, requestFor, storedPermission, storedRange } from '../auth/requests.ts'
import { Code, EtcdError, hasCode, invalidArgument, toEtcdError } from '../errors.ts'
import * as pb from '../schema/auth.ts'
import { Empty, HeaderOnly, type Header } from '../schema/kv.ts'
import type { Message } from '../schema/message.ts'
import { authenticate } from './admission.ts'
import { method, type Call, type Method } from './method.ts'

export const LOGIN_METHOD = '/etcdserverpb.Auth/Authenticate'
const ALL_KEYS: Permission = { key: '', rangeEnd: '00', access: 'readwrite' }

export const authMethods: readonly Method[] = [
  method({
    name: LOGIN_METHOD,
    paths: ['/auth/authenticate'],
    token: 'ignored',
    request: pb.AuthenticateRequest,
    response: pb.AuthenticateResponse,
    unary: async (call, { name, password }) => {
      const token = await logIn(call, name, password)
      return { header: await headerOf(call), token }
    },
  }),
  method({
    name: '/etcdserverpb.Auth/AuthStatus',
    paths: ['/auth/status'],
    token: 'optional',
    request: Empty,
    response: pb.AuthStatusResponse,
    unary: async (call) => {
      const { gateway } = call
      const enabled = gateway.access.authMode() === 'closed'
      if (enabled && call.token === '') return { header: gateway.header(undefined, 0), enabled }
      const { revision = 0 } = enabled ? await gateway.users.ask({ kind: 'status' }) : {}
      return { header: await headerOf(call), enabled, authRevision: Math.max(1, revision) }
    },
  }),
  authMethod('AuthEnable', 'enable', Empty, HeaderOnly, enable),
  authMethod('AuthDisable', 'disable', Empty, HeaderOnly, async (call) => {
    if (call.gateway.access.authMode() !== 'closed') return {}
    return audited(call, 'auth.disable', {}, async () => {
      await requireAdmin(call)
      throw new EtcdError(Code.FAILED_PRECONDITION, 'a cluster that "coppice secure" has secured stays secured')
    })
  }),
  authMethod('UserAdd', 'user/add', pb.UserAddRequest, HeaderOnly, (call, request) => {
    if (request.name === '') throw invalidArgument('etcdserver: user name is empty')
    return change(call, addUser(request.name, null), request.options?.noPassword ? undefined : passwordOf(request))
  }),
  authMethod('UserChangePassword', 'user/changepw', pb.ChangePasswordRequest, HeaderOnly, (call, request) =>
    change(call, { kind: 'user.passwd', user: request.name, password: null }, passwordOf(request) || undefined),
  ),
  authMethod('UserDelete', 'user/delete', pb.NameRequest, HeaderOnly, (call, { name }) =>
    change(call, { kind: 'user.delete', user: name }),
  ),
  authMethod('UserGrantRole', 'user/grant', pb.GrantRoleRequest, HeaderOnly, (call, { user, role }) =>
    change(call, { kind: 'user.grant-role', user, role }),
  ),
  authMethod('UserRevokeRole', 'user/revoke', pb.RevokeRoleRequest, HeaderOnly, (call, { name, role }) =>
    change(call, { kind: 'user.revoke-role', user: name, role }),
  ),
  authMethod('UserGet', 'user/get', pb.NameRequest, pb.RolesResponse, async (call, { name }) => ({
    roles: await namesOf(call, { kind: 'user', name }),
  })),
  authMethod('UserList', 'user/list', Empty, pb.UsersResponse, async (call) => ({
    users: await namesOf(call, { kind: 'users' }),
  })),
  authMethod('RoleAdd', 'role/add', pb.NameRequest, HeaderOnly, (call, { name }) => {
    if (name === '') throw invalidArgument('etcdserver: role name is empty')
    return change(call, { kind: 'role.add', role: name })
  }),
  authMethod('RoleDelete', 'role/delete', pb.RoleRequest, HeaderOnly, (call, { role }) =>
    change(call, { kind: 'role.delete', role }),
  ),
  authMethod('RoleGrantPermission', 'role/grant', pb.GrantPermissionRequest, HeaderOnly, (call, { name, perm }) => {
    if (perm === undefined) throw invalidArgument('etcdserver: permission not given')
    return change(call, { kind: 'role.grant-permission', role: name, permission: storedPermission(perm) })
  }),
  authMethod('RoleRevokePermission', 'role/revoke', pb.RevokePermissionRequest, HeaderOnly, (call, request) =>
    change(call, { kind: 'role.revoke-permission', role: request.role, ...storedRange(request) }),
  ),
  authMethod('RoleGet', 'role/get', pb.RoleRequest, pb.PermissionsResponse, async (call, { role }) => {
    const { permissions = [] } = await ask(call, { kind: 'role', name: role })
    return { perm: (role === ROOT ? [ALL_KEYS] : permissions).map(etcdPermission) }
  }),
  authMethod('RoleList', 'role/list', Empty, pb.RolesResponse, async (call) => ({
    roles: await namesOf(call, { kind: 'roles' }),
  })),
]

function authMethod<In, Out>(
  name: string,
  path: string,
  request: Message<In, never>,
  response: Message<unknown, Out>,
  run: (call: Call, request: In) => Promise<NoInfer<Out>>,
): Method {
  const unary = async (call: Call, fields: In) => ({ ...(await run(call, fields)), header: await headerOf(call) })
  return method<In, Out>({ name: `/etcdserverpb.Auth/${name}`, paths: [`/auth/${path}`], request, response, unary })
}

/** The caller's own token cannot read the revision, because the call may have made that token invalid. */
async function headerOf({ gateway }: Call): Promise<Header> {
  return gateway.header(undefined, await gateway.users.localRevision())
}

/** Makes a request with the rights of the caller. */
async function ask(call: Call, request: UsersRequest): Promise<UsersAnswer> {
  const { access, copy, users } = call.gateway
  if (access.authMode() !== 'closed') {
    const commands = `${access.authMode() === 'open' ? '"coppice secure" and then ' : ''}"coppice secure --enforce"`
    const problem = 'this cluster is not secured, so it would enforce no users or roles'
    throw new EtcdError(Code.FAILED_PRECONDITION, `${problem}: run ${commands} on one of its hosts`)
  }
  const answer = await users.ask({ ...request, onBehalfOf: tokenHash(call.token) }).catch(async (error: unknown) => {
    // An invalid token has its own error, after which clients log in again.
    if (hasCode(error, Code.PERMISSION_DENIED)) await authenticate(call)
    throw error
  })
  if (request.kind === 'change') copy.onChanged()
  return answer
}

/**
 * Authentication is on already. In etcd, the user root has the role root from this moment on, because etcdctl grants it
 * when etcd asks for that, and etcd's guide relies on it.
 */
async function enable(call: Call): Promise<object> {
  if (!(await namesOf(call, { kind: 'users' })).includes(ROOT)) return {}
  if ((await namesOf(call, { kind: 'user', name: ROOT })).includes(ROOT)) return {}
  if (!(await namesOf(call, { kind: 'roles' })).includes(ROOT)) await change(call, { kind: 'role.add', role: ROOT })
  return change(call, { kind: 'user.grant-role', user: ROOT, role: ROOT })
}

async function requireAdmin(call: Call): Promise<void> {
  await ask(call, { kind: 'status' })
}

async function namesOf(call: Call, request: UsersRequest): Promise<string[]> {
  const { names = [] } = await ask(call, request)
  return names
    .map((name) => Buffer.from(name))
    .sort(Buffer.compare)
    .map(String)
}

function passwordOf({ password, hashedPassword }: { password: string; hashedPassword: string }): string {
  if (password !== '' || hashedPassword === '') return password
  throw invalidArgument('hashedPassword is not supported: send the password itself')
}

/** Applies a change. `password` is hashed into it, but only for a caller who may make it. */
function change(call: Call, wanted: UserChange, password?: string): Promise<object> {
  // This keeps names of any length out of the audit log.
  encodeRequest(requestFor(wanted))
  return audited(call, wanted.kind, auditDetailsOf(wanted), async () => {
    await requireAdmin(call)
    if (password === undefined || !('password' in wanted)) return ask(call, requestFor(wanted))
    const { passwords, users } = call.gateway
    // A new salt would end the user's logins and watches, although nothing has changed.
    const stored = wanted.kind === 'user.passwd' && (await users.ask({ kind: 'password', name: wanted.user })).password
    if (stored && (await passwords.isCurrent(call, wanted.user, password, stored))) return {}
    const hashed = await passwords.hash(call, wanted.user, password)
    return ask(call, requestFor({ ...wanted, password: hashed }))
  })
}

async function audited(
  call: Call,
  action: AuditAction,
  details: Record<string, string>,
  work: () => Promise<object>,
): Promise<object> {
  const { access } = call.gateway
  const who = { secure: true, token: call.token, group: access.group }
  // The address is no longer known once the caller has disconnected.
  const { from } = call
  try {
    const result = await work()
    access.audit(who, from, action, 'ok', details)
    return result
  } catch (error) {
    const failure = toEtcdError(error)
    const outcome = failure.isRefusal ? 'denied' : failure.code === Code.UNAVAILABLE ? 'unknown' : 'failed'
    access.audit(who, from, action, outcome, { ...details, error: failure.message })
    failure.isAudited = failure.isRefusal
    throw failure
  }
}
