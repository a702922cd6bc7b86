// The checks before a request is read, over both protocols: the caller's token and, if the caller asks for that,
// whether the group can be reached. The replica checks the token's scopes again for each operation.
import { whenAborted } from '@coppice/protocol'
import { isLoginToken, watchMemory } from '@coppice/runtime/internal/helpers'
import { certifiedUserOf } from '../credentials.ts'
import {
  Code,
  hasCode,
  needsCertificate,
  noLeader,
  noToken,
  NO_WATCH_MEMORY,
  permissionDenied,
  toEtcdError,
  type EtcdError,
} from '../errors.ts'
import { MAX_REQUEST_BYTES } from '../request-budget.ts'
import type { Call, Method } from './method.ts'

/** The largest request of a method that a caller without a valid token can reach. */
const MAX_PUBLIC_REQUEST_BYTES = 4 * 1024

const WATCH_METHOD = '/etcdserverpb.Watch/Watch'
const KEEP_ALIVE_METHOD = '/etcdserverpb.Lease/LeaseKeepAlive'
const WAITING_METHODS = new Set(['/v3lockpb.Lock/Lock', '/v3electionpb.Election/Campaign'])
/** The heap that a call takes while it waits, without its watches. */
const LONG_LIVED_CALL_BYTES = 10 * 1024
/** Other calls may exceed the memory for watches by this factor, so that a leak of watches ends no lease. */
const HEADROOM = 1.1

export function maxRequestBytes({ token = 'required' }: Method): number {
  return token === 'required' ? MAX_REQUEST_BYTES : MAX_PUBLIC_REQUEST_BYTES
}

/** Returns undefined if the call is admitted at once. Otherwise the promise rejects if the call is refused. */
export function admit(call: Call, { name, token: need = 'required' }: Method): Promise<void> | undefined {
  const { access, connections, leader } = call.gateway
  if (need !== 'ignored' && isLoginToken(call.token) && !call.admitsPassword())
    return Promise.reject(needsCertificate())
  // A client may have a certificate only for TLS, and be about to log in with a password.
  const mayLogIn = need === 'optional' && (call.token === '' || certifiedUserOf(call.token) !== undefined)
  const isExempt = access.authMode() !== 'closed' || need === 'ignored' || mayLogIn
  // A method whose token is optional may not reach the replica, which would notice that the token has been revoked.
  const isVerified = !isExempt && need === 'required' && connections.has(call.token)
  if (isVerified || access.authMode() !== 'closed') call.onAuthenticated()
  const onRefused = (error: unknown): never => {
    const hasNoIdentity = call.token === '' || certifiedUserOf(call.token) !== undefined
    if (name === KEEP_ALIVE_METHOD && hasNoIdentity && toEtcdError(error).isRefusal)
      access.noteRefusedRenewal(call.from)
    throw error
  }
  const checkToken = (): Promise<void> | undefined =>
    isExempt || isVerified ? undefined : authenticate(call).catch(onRefused)
  if (!call.requiresLeader || leader.isConfirmed) return checkToken()
  return leader.isReachable().then((isReachable) => (isReachable ? checkToken() : Promise.reject(noLeader())))
}

/** Rejects unless the group accepts the token now. */
export async function authenticate(call: Call, token = call.token): Promise<void> {
  if (token === '') throw noToken()
  await call.gateway.tokens.verify(token).catch((error: unknown) => {
    const user = certifiedUserOf(token)
    if (user === undefined || !hasCode(error, Code.UNAUTHENTICATED)) throw error
    // etcd's JSON gateway takes no user from a certificate, so its clients expect to be asked for a login.
    const details = `the certificate names the user ${JSON.stringify(user)}, who does not exist`
    throw call.protocol === 'json' ? noToken(details) : permissionDenied(details)
  })
  call.onAuthenticated()
}

/** Whether a call may wait indefinitely. Public calls do not count, so that strangers cannot use up the memory for those. */
export function isLongLived(method: Method): boolean {
  if ('unary' in method) return WAITING_METHODS.has(method.name)
  return method.isList !== true && (method.token ?? 'required') === 'required'
}

/** Counts the memory of a long-lived call until it ends. Throws if there is none left. */
export function reserveMemory(call: Call, { name }: Method): void {
  const limitBytes = watchMemory.limitBytes * (name === WATCH_METHOD ? 1 : HEADROOM)
  if (watchMemory.usedBytes + LONG_LIVED_CALL_BYTES > limitBytes) throw NO_WATCH_MEMORY
  watchMemory.usedBytes += LONG_LIVED_CALL_BYTES
  call.atEnd(() => {
    watchMemory.usedBytes -= LONG_LIVED_CALL_BYTES
  })
}

/**
 * Settles like `stream`, but rejects early when the call is aborted, or if the caller requires a leader and the group
 * becomes unreachable.
 */
export async function runStream(call: Call, stream: () => Promise<void>): Promise<void> {
  const { signal, requiresLeader, gateway } = call
  signal.throwIfAborted()
  const aborted = new Promise<never>((_, reject) => whenAborted(signal, () => reject(signal.reason)))
  await Promise.race([aborted, stream(), ...(requiresLeader ? [gateway.leader.untilLost(signal)] : [])])
}

/** Records a refusal in the audit log. Only the gateway knows the address of the caller. */
export function auditRefusal(
  { gateway: { access }, token, from }: Pick<Call, 'gateway' | 'token' | 'from'>,
  { isRefusal, isAudited }: EtcdError,
): void {
  if (isRefusal && !isAudited) access.audit({ secure: true, token, group: access.group }, from, 'request', 'denied')
}
