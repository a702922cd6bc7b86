// The errors of the SDK. Every one has a code, an outcome, retryable, attempts, epoch, requestId
// and cause.
import type { ClerkId, Epoch, Index, RequestId } from './ids.js'

/**
 * What became of the operation: it did not and will not happen, it happened, or nobody here can
 * tell.
 */
export type Outcome = 'not-applied' | 'applied' | 'unknown'

/** What went wrong. */
export type ErrorCode =
  | 'TIMEOUT' // the call's deadline passed
  | 'ABORTED' // its signal was aborted (name is AbortError)
  | 'UNAVAILABLE' // no server could be reached, or no quorum
  | 'SESSION_EXPIRED' // the clerk was removed by the cluster; open a new one
  | 'OVERLOADED' // refused for load; retryable
  | 'NO_SPACE' // what needs room is refused: disks or memory of the servers are nearly full; deletes pass
  | 'TOO_LARGE' // key, value or operation above its limit
  | 'INVALID_ARGUMENT' // refused before it was sent, or by validation
  | 'INVALID_VALUE' // a value is not what its codec or schema asks for
  | 'WRONG_CLUSTER' // the server belongs to another cluster or group
  | 'PROTOCOL_VERSION' // the server speaks another version
  | 'CLOSED' // the client was closed
  | 'UNAUTHORIZED' // the cluster is closed, and the token is missing, over, or does not allow this
  | 'FENCED' // a lock's fence is stale
  | 'LOCK_LOST' // the lock expired or was released
  | 'LOCK_BUSY' // not acquired within `wait`
  | 'SESSION_ENDED' // a session of the store expired, was closed or revoked; what was bound to it is gone
  | 'IDEMPOTENCY_CONFLICT' // this idempotency key belongs to another operation
  | 'LIMIT_REACHED' // the store holds as many of these as it may
  | 'COMPACTED' // a watch or a read of the past wants what is kept no more; see CompactedError
  | 'CONFLICT' // what is asked contradicts the state: of the cluster, or of a key with a mergeable value
  | 'NOT_FOUND'
  | 'INTERNAL'

/**
 * What a CoppiceError is made of; what is left out is not retryable, was never sent, and has no
 * epoch, ids or cause.
 */
export interface ErrorDetails {
  readonly code: ErrorCode
  readonly outcome: Outcome
  readonly retryable?: boolean
  readonly attempts?: number
  readonly epoch?: Epoch | undefined
  readonly clerkId?: ClerkId | undefined
  readonly requestId?: RequestId | undefined
  readonly cause?: unknown
  /** @internal */
  readonly unsupported?: boolean | undefined
}

/** A process may have loaded several copies of this file: as a module and as CommonJS, or of two packages. */
const MARK = Symbol.for('@coppice/protocol: CoppiceError')

/**
 * Every failure of the SDK. Expected outcomes (a failed comparison, a missing key) are values,
 * never this.
 */
export class CoppiceError extends Error {
  readonly code: ErrorCode
  readonly outcome: Outcome
  readonly retryable: boolean
  readonly attempts: number
  readonly epoch: Epoch | undefined
  readonly clerkId: ClerkId | undefined
  readonly requestId: RequestId | undefined
  /**
   * Set on an INVALID_ARGUMENT error if the servers do not support the call yet, and may after an upgrade.
   * @internal
   */
  declare readonly unsupported?: true

  constructor(message: string, details: ErrorDetails) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause })
    this.name = details.code === 'ABORTED' ? 'AbortError' : 'CoppiceError'
    this.code = details.code
    this.outcome = details.outcome
    this.retryable = details.retryable ?? false
    this.attempts = details.attempts ?? 0
    this.epoch = details.epoch
    this.clerkId = details.clerkId
    this.requestId = details.requestId
    if (details.unsupported === true) this.unsupported = true
  }

  /** @internal */
  get [MARK](): true {
    return true
  }

  /** `instanceof` knows the errors of all copies. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    if (this !== CoppiceError) return Function.prototype[Symbol.hasInstance].call(this, value)
    return typeof value === 'object' && value !== null && MARK in value
  }
}

const PERMANENT: ReadonlySet<ErrorCode> = new Set([
  'CLOSED',
  'WRONG_CLUSTER',
  'PROTOCOL_VERSION',
  'UNAUTHORIZED',
  'NOT_FOUND',
])

/**
 * Whether no retry on the same connection can cure this error: the client was closed, the cluster or
 * group was replaced or removed, or the servers do not admit the client. Such an error ends locks,
 * sessions, watches and everything else that is long-lived.
 */
export function isPermanent(error: unknown): error is CoppiceError {
  return error instanceof CoppiceError && PERMANENT.has(error.code)
}

/**
 * What is wanted lies too far back. A watch has a gap: changes it wanted were dropped before it could be
 * told of them. Read the state again and watch from its index; from `floor` on everything is there. A
 * read of the past: the store can be read as it was after entry `floor`, and after each later one.
 */
export class CompactedError extends CoppiceError {
  /** The first index from which on all changes are kept. */
  readonly floor: Index

  /** `wanted`: the index from which on changes are; or the message, for what is no watch. */
  constructor(wanted: Index | string, floor: Index) {
    const message =
      typeof wanted === 'string'
        ? wanted
        : `changes from index ${wanted} were requested, but those before index ${floor} have been compacted`
    super(message, { code: 'COMPACTED', outcome: 'not-applied' })
    this.name = 'CompactedError'
    this.floor = floor
  }
}
