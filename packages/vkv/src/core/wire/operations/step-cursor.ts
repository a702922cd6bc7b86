// Iterates over the steps of one branch of a validated transaction. Code that applies or inspects steps uses this
// cursor, and so need not know their lengths.
import { EMPTY_BYTES, readU32, readU53, type Index, type Millis } from '@coppice/protocol'
import { readU16 } from '../operation-parts.ts'

export const STEP_PUT = 1
export const STEP_DELETE = 2
export const STEP_GET = 3
/** A put whose key has a ttl, a session, or both. */
export const STEP_PUT_LASTING = 4

/** A put that keeps the key's expiry time, and optionally binds it to another session. */
export const STEP_PUT_KEEPING = 5
/** A put of the key's number plus an amount. Its TTL applies only to a new key. */
export const STEP_INCREMENT = 6
/** The steps from here on concern a job, whose name takes the place of the key. */
export const STEP_ENQUEUE = 7
export const STEP_CANCEL = 8
export const STEP_RETRY = 9
/** Deletes a job. The whole transaction is rejected unless the step's claim on the job is valid. */
export const STEP_COMPLETE = 10
/** An enqueue with `ifAbsent` or with notes (vkv/14). */
export const STEP_ENQUEUE_WITH = 11
/** The encoded size of the session and the token of a claim. */
export const CLAIM_BYTES = 16

/** A TTL value meaning that the key keeps its expiry time. */
export const KEPT_TTL: Millis = -1

/** The encoded size of a TTL and a session. */
export const LIFETIME_BYTES = 16
/** The encoded size of an increment's TTL, sign and amount. */
export const INCREMENT_BYTES = 17

/** The current step, as positions in its buffer. Instances are reused, so that iterating allocates nothing. */
export class StepCursor {
  /** STEP_PUT, STEP_DELETE, STEP_GET or a step on a job. Variants are reported as STEP_PUT or STEP_ENQUEUE. */
  kind = 0
  keyStart = 0
  keyEnd = 0
  /** The range of a put's value. Other steps leave it unchanged. */
  valueStart = 0
  valueEnd = 0
  /** The TTL of a put: 0 for none, or KEPT_TTL to keep the current one. */
  ttlMs: Millis = 0
  session: Index = 0
  /** The amount, if the put is an increment. It then has no value. */
  by: number | undefined = undefined
  /** The options of an enqueued job. Other steps leave them unchanged. */
  delayMs: Millis = 0
  ifAbsent = false
  /** The job's own limit of attempts, or 0. */
  attempts = 0
  trace: Uint8Array = EMPTY_BYTES
  #at = 0
  #left = 0

  /** Positions the cursor before the first of `steps` steps that begin at `at`. */
  begin(at: number, steps: number): this {
    this.#at = at
    this.#left = steps
    return this
  }

  /** Advances to the next step on a key. Returns false if there is none. */
  next(b: Uint8Array): boolean {
    while (this.nextOfAny(b)) if (this.kind < STEP_ENQUEUE) return true
    return false
  }

  /** Advances to the next step on a key or a job. */
  nextOfAny(b: Uint8Array): boolean {
    if (this.#left === 0) return false
    this.#left--
    const start = this.#at
    const kind = b[start]!
    let at = start + 3 + readU16(b, start + 1)
    this.keyStart = start + 3
    this.keyEnd = at
    this.ttlMs = 0
    this.session = 0
    this.by = undefined
    if (kind === STEP_DELETE || kind === STEP_GET || (kind > STEP_ENQUEUE && kind <= STEP_COMPLETE)) {
      this.kind = kind
      this.#at = kind === STEP_COMPLETE ? at + CLAIM_BYTES : at
      return true
    }
    this.kind = STEP_PUT
    if (kind === STEP_INCREMENT) {
      this.ttlMs = readU53(b, at)
      this.by = b[at + 8] === 0 ? readU53(b, at + 9) : -readU53(b, at + 9)
      this.#at = at + INCREMENT_BYTES
      return true
    }
    if (kind === STEP_PUT_LASTING) {
      this.ttlMs = readU53(b, at)
      this.session = readU53(b, at + 8)
      at += LIFETIME_BYTES
    } else if (kind === STEP_PUT_KEEPING) {
      this.ttlMs = KEPT_TTL
      this.session = readU53(b, at)
      at += 8
    } else if (kind >= STEP_ENQUEUE) at = this.#readEnqueue(b, at, kind === STEP_ENQUEUE_WITH)
    this.valueStart = at + 4
    this.valueEnd = at + 4 + readU32(b, at)
    this.#at = this.valueEnd
    return true
  }

  /** Returns the offset of the payload's length. */
  #readEnqueue(b: Uint8Array, at: number, hasOptions: boolean): number {
    this.kind = STEP_ENQUEUE
    this.delayMs = readU53(b, at)
    this.ifAbsent = hasOptions && b[at + 8] === 1
    this.attempts = hasOptions ? readU32(b, at + 9) : 0
    const traceBytes = hasOptions ? b[at + 13]! : 0
    this.trace = traceBytes === 0 ? EMPTY_BYTES : b.subarray(at + 14, at + 14 + traceBytes)
    return hasOptions ? at + 14 + traceBytes : at + 8
  }
}
