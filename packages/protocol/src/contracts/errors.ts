// The errors of the SDK. Every error has the fields `code`, `outcome`, `retryable`, `attempts`, `epoch`, `requestId`
// and `cause`.
import type { ClerkId, Epoch, Index, RequestId } from '../cluster/ids.ts'

/**
 * Whether the operation took effect. `not-applied`: it did not and never will. `applied`: it did. `unknown`: the client
 * cannot tell yet.
 */
export type Outcome = 'not-applied' | 'applied' | 'unknown'

/** The kind of a failure. See docs/reference/errors.md. */
export type ErrorCode =
  | 'TIMEOUT' // the call's deadline passed
  | 'ABORTED' // the call's signal was aborted (name is AbortError)
  | 'UNAVAILABLE' // no server could be reached, or no quorum
  | 'SESSION_EXPIRED' // the cluster has removed the client session; the next call registers a new one
  | 'OVERLOADED' // rejected because of overload; retry later
  | 'NO_SPACE' // the servers' disks or memory are nearly full; deletes are still accepted
  | 'TOO_LARGE' // a key, a value or an operation exceeds its size limit
  | 'INVALID_ARGUMENT' // rejected by the client or by the server's validation
  | 'INVALID_VALUE' // a value does not match its codec or schema
  | 'WRONG_CLUSTER' // the server belongs to another cluster or group
  | 'PROTOCOL_VERSION' // the server uses an incompatible protocol version
  | 'CLOSED' // the client was closed
  | 'UNAUTHORIZED' // the cluster is secured, and the token is missing, expired, revoked or insufficient
  | 'FENCED' // a lock's fencing token is stale
  | 'LOCK_LOST' // the lock expired or was released
  | 'LOCK_BUSY' // the lock was not acquired within `wait`
  | 'SESSION_ENDED' // a session expired, was closed or was revoked; its keys and locks are gone
  | 'IDEMPOTENCY_CONFLICT' // this idempotency key belongs to another operation
  | 'LIMIT_REACHED' // the store has reached its limit for this kind of object
  | 'COMPACTED' // a watch or a point-in-time read needs compacted history; see CompactedError
  | 'CONFLICT' // the request conflicts with the state of the cluster or of a mergeable key
  | 'NOT_FOUND'
  | 'INTERNAL'

/** The fields of a CoppiceError. By default it is not retryable, has 0 attempts, and has no epoch, ids or cause. */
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

/**
 * Makes `instanceof type` accept the errors of every loaded copy of this class. A process may have several: as an ES
 * module and as CommonJS, in a bundle, or from two installed packages. `name` is given, because bundlers rename classes.
 */
export function recognizeAllCopies(type: abstract new (...args: never[]) => Error, name: string): void {
  const mark = Symbol.for(`@coppice/protocol: ${name}`)
  Object.defineProperty(type.prototype, mark, { value: true })
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      // A subclass inherits this method.
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value)
      return typeof value === 'object' && value !== null && mark in value
    },
  })
}

/**
 * The error of every failure in the SDK. Expected results, such as a failed comparison or a missing key, are returned
 * as values.
 */
export class CoppiceError extends Error {
  static {
    recognizeAllCopies(this, 'CoppiceError')
  }

  readonly code: ErrorCode
  readonly outcome: Outcome
  readonly retryable: boolean
  readonly attempts: number
  readonly epoch: Epoch | undefined
  readonly clerkId: ClerkId | undefined
  readonly requestId: RequestId | undefined
  /**
   * Set on an INVALID_ARGUMENT error if the servers do not support the call yet. They may support it after an upgrade.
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
}

const PERMANENT: ReadonlySet<ErrorCode> = new Set([
  'CLOSED',
  'WRONG_CLUSTER',
  'PROTOCOL_VERSION',
  'UNAUTHORIZED',
  'NOT_FOUND',
])

/**
 * Whether this error is permanent, which means that no retry on the same connection can succeed. An error is permanent
 * if the client was closed, if the cluster or group was replaced or removed, or if the servers do not admit the client.
 * Such an error ends locks, sessions, watches and all other long-lived objects.
 */
export function isPermanent(error: unknown): error is CoppiceError {
  return error instanceof CoppiceError && PERMANENT.has(error.code)
}

/**
 * Whether the next request needs a new connection. After UNAUTHORIZED it does not, because a refusal may concern only a
 * single request.
 */
export function needsNewConnection(error: unknown): boolean {
  if (!(error instanceof CoppiceError) || error.code === 'UNAUTHORIZED') return false
  return error.code === 'SESSION_EXPIRED' || isPermanent(error)
}

/**
 * The requested history has been compacted. A watch gets this error when changes were dropped before they could be
 * delivered. To recover, read the state again and start a new watch at the index of that read. Changes are still
 * available starting at index `floor`. A point-in-time read can still read the store as of entry `floor` or any later
 * entry.
 */
export class CompactedError extends CoppiceError {
  static {
    recognizeAllCopies(this, 'CompactedError')
  }

  /** The lowest index from which all changes are kept. */
  readonly floor: Index

  /**
   * For a watch, `wanted` is the first index that the watch requested. For any other call, `wanted` is the error
   * message.
   */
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
