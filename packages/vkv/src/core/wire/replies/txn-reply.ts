// Decodes the reply to a transaction for clients. The layout is in apply-txn.ts.
import { DecodeError, Reader, type Index, type Millis } from '@coppice/protocol'
import {
  readTtl,
  WRITE_FENCED,
  WRITE_FULL,
  WRITE_MERGEABLE,
  WRITE_REUSED,
  WRITE_SESSION_ENDED,
  WRITE_UNDECIDED,
  type Found,
} from './replies.ts'
import {
  STEP_COMPLETE,
  STEP_DELETE,
  STEP_ENQUEUE,
  STEP_GET,
  STEP_INCREMENT,
  STEP_PUT,
} from '../operations/step-cursor.ts'

export const TXN_DONE = 0
export const TXN_REPLY_TOO_LARGE = 2
export const TXN_BLOCKED = 3
/** These rejections have the same codes as for a single write. */
export const TXN_FENCED = WRITE_FENCED
export const TXN_SESSION_ENDED = WRITE_SESSION_ENDED
export const TXN_REUSED = WRITE_REUSED
export const TXN_FULL = WRITE_FULL
export const TXN_MERGEABLE = WRITE_MERGEABLE
export const TXN_UNDECIDED = WRITE_UNDECIDED
export const TXN_NOT_COUNTED = 9
export const TXN_JOB_LOST = 10
export const TXN_FUTURE_JOB_ID = 11

/** The result of one step. */
export type StepResult =
  | { readonly kind: 'put' | 'delete' | 'job'; readonly existed: boolean }
  | {
      readonly kind: 'increment'
      readonly existed: boolean
      readonly value: number
      readonly ttlMs: Millis | undefined
    }
  /** `found` is undefined if the key is missing. */
  | { readonly kind: 'get'; readonly found: Found | undefined }
export type TxnReply =
  | { readonly kind: 'success'; readonly version: Index; readonly results: readonly StepResult[] }
  /** `failed` is the position of the first comparison that did not hold. */
  | {
      readonly kind: 'failure'
      readonly version: Index
      readonly failed: number
      readonly results: readonly StepResult[]
    }
  /**
   * The required lock at position `guard` is no longer held with the given token. `fence` is the lock's current token,
   * or 0 if the lock is free. Nothing was written.
   */
  | { readonly kind: 'fenced'; readonly guard: number; readonly fence: Index }
  /** The results of the gets exceed the limit for a stored reply. Nothing was written. */
  | { readonly kind: 'replyTooLarge' }
  /** Caches hold leases on keys to be written. The last of them expires within `waitMs`. Nothing was written. */
  | { readonly kind: 'blocked'; readonly waitMs: number }
  /** A session that a key was to be bound to does not exist. Nothing was written. */
  | { readonly kind: 'sessionEnded'; readonly session: Index }
  /** The idempotency key was used for another operation. Nothing was written. */
  | { readonly kind: 'reused' }
  /** A step would put an ordinary value over a mergeable one. Nothing was written. */
  | { readonly kind: 'mergeable' }
  /** The JSON values are too large for the store to compare, so the client must do that. Nothing was written. */
  | { readonly kind: 'undecided' }
  /** The value or the sum of an increment is not a safe integer. Nothing was written. */
  | { readonly kind: 'noNumber' | 'outOfRange'; readonly key: Uint8Array }
  /** The claim on the job that was to be completed has ended. Nothing was written. */
  | { readonly kind: 'jobLost' }
  /** A new job has an id that the store has yet to generate. Nothing was written. */
  | { readonly kind: 'futureJobId' }
  /** The limit `of`, FULL_SESSION_KEYS or FULL_IDEMPOTENCY_KEYS, has been reached. Nothing was written. */
  | { readonly kind: 'full'; readonly of: number }

/** Decodes the reply to a transaction. Throws DecodeError if it is malformed. */
export function decodeTxnReply(bytes: Uint8Array): TxnReply {
  const r = new Reader(bytes)
  const status = r.u8()
  if (status === TXN_FENCED) return { kind: 'fenced', guard: r.u8(), fence: r.u53() }
  if (status === TXN_REPLY_TOO_LARGE) return { kind: 'replyTooLarge' }
  if (status === TXN_BLOCKED) return { kind: 'blocked', waitMs: r.u32() }
  if (status === TXN_SESSION_ENDED) return { kind: 'sessionEnded', session: r.u53() }
  if (status === TXN_REUSED) return { kind: 'reused' }
  if (status === TXN_FULL) return { kind: 'full', of: r.u8() }
  if (status === TXN_MERGEABLE) return { kind: 'mergeable' }
  if (status === TXN_UNDECIDED) return { kind: 'undecided' }
  if (status === TXN_NOT_COUNTED) return { kind: r.u8() === 0 ? 'noNumber' : 'outOfRange', key: r.rest() }
  if (status === TXN_JOB_LOST) return { kind: 'jobLost' }
  if (status === TXN_FUTURE_JOB_ID) return { kind: 'futureJobId' }
  if (status !== TXN_DONE) throw new DecodeError(`the reply to a transaction has the unknown status ${status}`)
  const version = r.u53()
  const success = r.u8() === 1
  const failed = success ? 0 : u16(r)
  const results: StepResult[] = []
  for (let n = u16(r); n > 0; n--) results.push(readResult(r))
  r.finish()
  return success ? { kind: 'success', version, results } : { kind: 'failure', version, failed, results }
}

function readResult(r: Reader): StepResult {
  const kind = r.u8()
  const found = r.u8() === 1
  if (kind >= STEP_ENQUEUE && kind <= STEP_COMPLETE) return { kind: 'job', existed: found }
  switch (kind) {
    case STEP_PUT:
      return { kind: 'put', existed: found }
    case STEP_DELETE:
      return { kind: 'delete', existed: found }
    case STEP_INCREMENT: {
      const value = r.u8() === 0 ? r.u53() : -r.u53()
      return { kind: 'increment', existed: found, value, ttlMs: readTtl(r, true) }
    }
    case STEP_GET:
      return { kind: 'get', found: found ? { version: r.u53(), value: r.bytes() } : undefined }
    default:
      throw new DecodeError(`the result of a transaction step has the unknown kind ${kind}`)
  }
}

function u16(r: Reader): number {
  const low = r.u8()
  return low | (r.u8() << 8)
}
