// The checks before a request is read, over both protocols: the caller's token and, if the caller asks for that,
// whether the group can be reached. The replica checks the token's scopes again for each operation.
import { noLeader, noToken, type EtcdError } from '../errors.js'
import { MAX_REQUEST_BYTES } from '../request-budget.js'
import type { Call, Method } from './method.js'

/** The largest request of a method that a caller without a valid token can reach. */
const MAX_PUBLIC_REQUEST_BYTES = 4 * 1024

export function maxRequestBytes({ token = 'required' }: Method): number {
  return token === 'required' ? MAX_REQUEST_BYTES : MAX_PUBLIC_REQUEST_BYTES
}

/** Returns undefined if the call is admitted at once. Otherwise the promise rejects if the call is refused. */
export function admit(call: Call, { token: need = 'required' }: Method): Promise<void> | undefined {
  const { access, leader, tokens } = call.gateway
  const isExempt = access.authMode() !== 'closed' || need === 'ignored' || (need === 'optional' && call.token === '')
  // A method whose token is optional may not reach the replica, which would notice that the token has been revoked.
  const isVerified = !isExempt && need === 'required' && tokens.isKnown(call.token)
  if (isVerified || access.authMode() !== 'closed') call.onAuthenticated()
  const checkToken = (): Promise<void> | undefined => (isExempt || isVerified ? undefined : authenticate(call))
  if (!call.requiresLeader || leader.isConfirmed) return checkToken()
  return leader.isReachable().then((isReachable) => (isReachable ? checkToken() : Promise.reject(noLeader())))
}

/** Rejects unless the group accepts the token now. */
export async function authenticate(call: Call, token = call.token): Promise<void> {
  if (token === '') throw noToken()
  await call.gateway.tokens.verify(token)
  call.onAuthenticated()
}

/** Settles like `stream`, but rejects early if the caller requires a leader and the group becomes unreachable. */
export function whileLeaderExists(call: Call, stream: Promise<void>): Promise<void> {
  return call.requiresLeader ? Promise.race([stream, call.gateway.leader.untilLost(call.signal)]) : stream
}

/** Records a refusal in the audit log. Only the gateway knows the address of the caller. */
export function auditRefusal(
  { gateway: { access }, token, from }: Pick<Call, 'gateway' | 'token' | 'from'>,
  { isRefusal }: EtcdError,
): void {
  if (isRefusal) access.audit({ secure: true, token, group: access.group }, from, 'request', 'denied')
}
