// Chooses the status for a passing condition so that etcd's Go client goes on. That client decides as follows:
//
//   a stream fails              it opens the stream again after UNAVAILABLE or INTERNAL. Any other code ends its watches.
//   a repeatable call fails     it repeats the call after UNAVAILABLE, unless it knows the message under another code.
//   the login for a stream      it logs in before each stream. If it knows the message of a failure, it replaces the
//                               error with one that has no gRPC code, which ends its watches even after UNAVAILABLE.
//   another call fails          it reports the error, so writes keep etcd's errors, which programs match.
import { Code, EtcdError, NO_LEADER, TOO_MANY_LEASES, TOO_MANY_REQUESTS } from '../errors.ts'
import { LOGIN_METHOD } from '../services/auth.ts'
import type { Method } from '../services/method.ts'

/** The unary calls that the Go client repeats, besides the login. */
const REPEATABLE = new Set(
  Object.entries({
    KV: ['Range'],
    Lease: ['LeaseGrant', 'LeaseRevoke', 'LeaseTimeToLive', 'LeaseLeases'],
    Cluster: ['MemberList'],
    Maintenance: ['Alarm', 'Status', 'Hash', 'HashKV', 'MoveLeader'],
    Auth: ['UserGet', 'UserList', 'RoleGet', 'RoleList'],
  }).flatMap(([service, names]) => names.map((name) => `/etcdserverpb.${service}/${name}`)),
)

/** Returns the error to send for a call of `method`. */
export function asRetried(error: EtcdError, method: Method | undefined): EtcdError {
  if (method === undefined || error === TOO_MANY_LEASES) return error
  const { code, message, details } = error
  const isLogin = method.name === LOGIN_METHOD
  // A client that requires a leader has asked for this error to end its watches.
  const isPassing = message === TOO_MANY_REQUESTS || (isLogin && code === Code.UNAVAILABLE && message !== NO_LEADER)
  if (!isPassing || !(isLogin || 'stream' in method || REPEATABLE.has(method.name))) return error
  return new EtcdError(Code.UNAVAILABLE, `${message}; try again`, details)
}
