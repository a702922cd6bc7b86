// The errors of the API. etcd's clients recognize an error by its exact message and gRPC code, so each error has the
// same message and code as in etcd. Coppice's own explanation is sent separately, as `details`.
import { CoppiceError, NO_TOKEN } from '@coppice/protocol'
import { NEEDS_CERTIFICATE } from '@coppice/runtime/internal/helpers'
import { WatchMemoryFull } from '@coppice/vkv/etcd'

/** The status codes of gRPC that this API uses. */
export const Code = {
  OK: 0,
  CANCELED: 1,
  UNKNOWN: 2,
  INVALID_ARGUMENT: 3,
  DEADLINE_EXCEEDED: 4,
  NOT_FOUND: 5,
  PERMISSION_DENIED: 7,
  RESOURCE_EXHAUSTED: 8,
  FAILED_PRECONDITION: 9,
  OUT_OF_RANGE: 11,
  UNIMPLEMENTED: 12,
  INTERNAL: 13,
  UNAVAILABLE: 14,
  UNAUTHENTICATED: 16,
} as const

export const TOO_MANY_REQUESTS = 'etcdserver: too many requests'
export const NO_LEADER = 'etcdserver: no leader'
const NO_USER = 'etcdserver: user name is empty'
const LOGIN_FAILED = 'etcdserver: authentication failed, invalid user ID or password'

export class EtcdError extends Error {
  readonly code: number
  readonly details: string | undefined
  /** Whether the method has already recorded this refusal in the audit log. */
  isAudited = false

  constructor(code: number, message: string, details?: string) {
    super(message)
    this.code = code
    this.details = details
  }

  /** Whether the caller has shown no valid token. */
  get lacksToken(): boolean {
    return this.code === Code.UNAUTHENTICATED || this.message === NO_USER
  }

  /** Whether the caller is not allowed to make the request. */
  get isRefusal(): boolean {
    return this.lacksToken || this.code === Code.PERMISSION_DENIED || this.message === LOGIN_FAILED
  }
}

/** The requested revision is no longer available. */
export class CompactedRevision extends EtcdError {
  /** The first revision from which a watch can start, or 0 if the reply did not include that revision. */
  readonly floor: number

  constructor(floor: number) {
    super(Code.OUT_OF_RANGE, 'etcdserver: mvcc: required revision has been compacted')
    this.floor = floor
  }
}

export const invalidArgument = (message: string, details?: string): EtcdError =>
  new EtcdError(Code.INVALID_ARGUMENT, message, details)
export const keyNotFound = (): EtcdError => invalidArgument('etcdserver: key not found')
export const requestTooLarge = (details: string): EtcdError =>
  invalidArgument('etcdserver: request is too large', details)
export const tooManyRequests = (details: string): EtcdError =>
  new EtcdError(Code.RESOURCE_EXHAUSTED, TOO_MANY_REQUESTS, details)
export const permissionDenied = (details: string): EtcdError =>
  new EtcdError(Code.PERMISSION_DENIED, 'etcdserver: permission denied', details)
export const invalidToken = (details: string): EtcdError =>
  new EtcdError(Code.UNAUTHENTICATED, 'etcdserver: invalid auth token', details)
export const timedOut = (details: string): EtcdError =>
  new EtcdError(Code.UNAVAILABLE, 'etcdserver: request timed out', details)
export const noToken = (details = NO_TOKEN): EtcdError => invalidArgument(NO_USER, details)
export const loginFailed = (details?: string): EtcdError => invalidArgument(LOGIN_FAILED, details)
export const needsCertificate = (): EtcdError => new EtcdError(Code.UNAUTHENTICATED, NEEDS_CERTIFICATE)
export const noLeader = (): EtcdError =>
  new EtcdError(Code.UNAVAILABLE, NO_LEADER, 'this replica cannot reach a working group')

// These two end thousands of streams at once, and the stack trace of a new error costs more than the rest of that.
export const SERVER_STOPPED = new EtcdError(Code.UNAVAILABLE, 'etcdserver: server stopped')
export const CANCELED = new EtcdError(Code.CANCELED, 'context canceled')

/** Unlike overload, this limit does not pass by itself. */
export const TOO_MANY_LEASES = tooManyRequests('the maximum number of leases has been reached')
/** etcd has no such error. Its clients would retry "too many requests" for ever, and hide the reason. */
export const NO_WATCH_MEMORY = new EtcdError(
  Code.RESOURCE_EXHAUSTED,
  'this replica has no memory for more watches and streams: close some, or give it a larger heap',
)

export function hasCode(error: unknown, code: number): error is EtcdError {
  return error instanceof EtcdError && error.code === code
}

/** Translates any error into the one that etcd would return. */
export function toEtcdError(error: unknown): EtcdError {
  if (error instanceof EtcdError) return error
  if (error instanceof WatchMemoryFull) return NO_WATCH_MEMORY
  if (!(error instanceof CoppiceError)) return new EtcdError(Code.INTERNAL, (error as Error).message)
  const { code, message } = error
  switch (code) {
    case 'TOO_LARGE':
      // The reply to a retransmitted write may have been too large to keep. A refusal would deny that it was applied.
      return error.outcome === 'applied' ? timedOut(message) : requestTooLarge(message)
    case 'OVERLOADED':
      return tooManyRequests(message)
    case 'NO_SPACE':
      return new EtcdError(Code.RESOURCE_EXHAUSTED, 'etcdserver: mvcc: database space exceeded', message)
    case 'INVALID_ARGUMENT':
      return invalidArgument(message)
    case 'UNAUTHORIZED':
      return permissionDenied(message)
    default:
      return timedOut(message)
  }
}
