// The encoding of transactions (PROTOCOL 6, 9), and the parser that validation and apply share. A transaction has
// comparisons, steps that run if all of them hold, and steps that run otherwise.
//
//   txn, timed txn:  u8 kind · u8 n · n × guard · u16 n · n × comparison · u16 n · n × step · u16 n · n × step
//   comparison:      u8 relation · u16 n · key · [u53 version | u32 n · value]
//                    u8 9 · u16 n · start · u16 n · end · u8 start is exclusive · u53 since · u32 keys
//   step:            u8 kind · u16 n · key · [u53 ttlMs · u53 session] · [u32 n · value]      0: none; not both may be 0
//                    u8 5 · u16 n · key · u53 session · u32 n · value                         keeps the TTL; session 0 keeps the session
//                    u8 6 · u16 n · key · u53 ttlMs · u8 negative · u53 amount                an increment
//                    u8 7 · u16 n · job name · u53 delayMs · u32 n · payload                  enqueue; the store may choose the id
//                    u8 8, 9 · u16 n · job name                                               cancel, retry
//                    u8 10 · u16 n · job name · u53 session · u53 token                       complete; at most once
//                    u8 11 · u16 n · job name · u53 delayMs · u8 if absent · u32 attempts · u8 n · trace · u32 n · payload
//
// The claim in a step 10 must be valid whichever branch runs. In the failure branch, that step only requires the claim.
//
// A transaction with a TTL or a delay has its own kind, so that the first byte shows whether it depends on the log time.
//
// Comparisons and gets see the state before the transaction, and the writes come after them. A branch writes each key
// at most once, so every (key, version) pair has one value for all readers, including those inside the transaction.
import {
  EMPTY_BYTES,
  MAX_KEY_BYTES,
  MAX_TTL_MS,
  MAX_VALUE_BYTES,
  readU32,
  messageWriter,
  type Index,
  type Millis,
} from '@coppice/protocol'
import { compareBytes } from '../../table/compare-bytes.ts'
import { hashKey } from '../../table/hash-index.ts'
import {
  guardsEnd,
  keyEnd,
  MAX_GUARDS,
  readU16,
  writeGuard,
  writeKey,
  writeU16,
  type Guard,
} from '../operation-parts.ts'
import { boundEnd } from '../queries/queries.ts'
import { jobNameProblem, MAX_TRACE_BYTES } from '../queues/job-names.ts'
import { writeTrace } from '../queues/work.ts'
import { SINCE_FIRST, SINCE_INCREMENT_STEPS, SINCE_JOB_RULES, SINCE_QUEUES } from '../since.ts'
import {
  CLAIM_BYTES,
  INCREMENT_BYTES,
  LIFETIME_BYTES,
  type STEP_CANCEL,
  STEP_COMPLETE,
  STEP_DELETE,
  STEP_ENQUEUE,
  STEP_ENQUEUE_WITH,
  STEP_GET,
  STEP_INCREMENT,
  STEP_PUT,
  STEP_PUT_KEEPING,
  STEP_PUT_LASTING,
  type STEP_RETRY,
  StepCursor,
} from './step-cursor.ts'
import { wholeNumber } from '../whole-number.ts'

export const OP_TXN = 60
/** A transaction with a TTL in some step, which therefore depends on the log time. */
export const OP_TXN_TIMED = 61

/** Maximum total number of comparisons and steps in a transaction, counting both branches. */
export const MAX_TXN_PARTS = 16_384
/** The value of MAX_TXN_PARTS before vkv/6. */
export const FIRST_TXN_PARTS = 1_024
/** Maximum size of a transaction: one value and 1,024 keys of the maximum size. */
export const MAX_TXN_BYTES = MAX_VALUE_BYTES + (FIRST_TXN_PARTS + MAX_GUARDS) * (MAX_KEY_BYTES + 32)

export const EXISTS = 1
export const MISSING = 2
export const VERSION_EQUAL = 3
export const VERSION_NOT_EQUAL = 4
export const VERSION_BELOW = 5
export const VERSION_ABOVE = 6
export const VALUE_EQUAL = 7
export const VALUE_NOT_EQUAL = 8
/**
 * A comparison that holds if a range is unchanged since log entry `since`. The client supplies the number of keys that
 * the range had at that entry. The store checks that the range still has that number of keys, and that no key has a
 * version above `since`. Together the two checks prove that no key was written or deleted.
 */
export const RANGE_UNCHANGED = 9
/** Like VALUE_EQUAL and VALUE_NOT_EQUAL, with a pattern as the operand (value-pattern.ts). */
export const VALUE_LIKE = 10
export const VALUE_NOT_LIKE = 11
/** Added to VALUE_EQUAL or VALUE_NOT_EQUAL, compares the values as JSON (json-conditions.ts). */
export const AS_JSON = 128
/** Maximum number of keys in all ranges of one transaction. The state machine may have to visit each of them. */
export const MAX_UNCHANGED_KEYS = 16_384

/** A condition on a key. A missing key has version 0, and is not equal to any value. */
export type Comparison =
  | { readonly key: Uint8Array; readonly relation: typeof EXISTS | typeof MISSING }
  | {
      readonly key: Uint8Array
      readonly relation: typeof VERSION_EQUAL | typeof VERSION_NOT_EQUAL | typeof VERSION_BELOW | typeof VERSION_ABOVE
      readonly version: Index
    }
  | {
      readonly key: Uint8Array
      readonly relation: typeof VALUE_EQUAL | typeof VALUE_NOT_EQUAL
      readonly value: Uint8Array
    }
  | {
      /** The lower bound of the range, which may be empty. */
      readonly key: Uint8Array
      readonly relation: typeof RANGE_UNCHANGED
      readonly behindStart: boolean
      /** The exclusive upper bound, or empty if there is none. */
      readonly end: Uint8Array
      readonly since: Index
      readonly keys: number
    }
/** One step of a transaction, which reads or writes one key or one job. */
export type Step =
  | { readonly kind: typeof STEP_PUT; readonly key: Uint8Array; readonly value: Uint8Array }
  | {
      readonly kind: typeof STEP_PUT_LASTING
      readonly key: Uint8Array
      readonly value: Uint8Array
      /** The TTL in ms, or 0 for none. */
      readonly ttlMs: Millis
      /** The session, or 0 for none. */
      readonly session: Index
    }
  | {
      readonly kind: typeof STEP_PUT_KEEPING
      readonly key: Uint8Array
      readonly value: Uint8Array
      /** The new session, or 0 to keep the key's current one. */
      readonly session: Index
    }
  | { readonly kind: typeof STEP_INCREMENT; readonly key: Uint8Array; readonly by: number; readonly ttlMs: Millis }
  | {
      readonly kind: typeof STEP_ENQUEUE
      readonly key: Uint8Array
      readonly delayMs: Millis
      readonly value: Uint8Array
      readonly ifAbsent?: boolean | undefined
      /** The notes (job-notes.ts). */
      readonly attempts?: number | undefined
      readonly trace?: Uint8Array | undefined
    }
  | { readonly kind: typeof STEP_COMPLETE; readonly key: Uint8Array; readonly session: Index; readonly token: Index }
  | {
      readonly kind: typeof STEP_DELETE | typeof STEP_GET | typeof STEP_CANCEL | typeof STEP_RETRY
      readonly key: Uint8Array
    }

export interface TxnOperation {
  readonly guards: readonly Guard[]
  readonly comparisons: readonly Comparison[]
  /** The steps that run if all comparisons hold. */
  readonly success: readonly Step[]
  /** The steps that run otherwise. */
  readonly failure: readonly Step[]
}

export function encodeTxn({ guards, comparisons, success, failure }: TxnOperation): Uint8Array {
  let size = 64 + 32 * (guards.length + comparisons.length + failure.length)
  for (const step of success) size += 24 + step.key.length + ('value' in step ? step.value.length : 0)
  const w = messageWriter(size)
  w.u8(success.some(hasTtl) || failure.some(hasTtl) ? OP_TXN_TIMED : OP_TXN)
  w.u8(guards.length)
  for (const guard of guards) writeGuard(w, guard)
  writeU16(w, comparisons.length)
  for (const comparison of comparisons) {
    w.u8(comparison.relation)
    writeKey(w, comparison.key)
    if (comparison.relation === RANGE_UNCHANGED) {
      writeKey(w, comparison.end)
      w.u8(comparison.behindStart ? 1 : 0)
      w.u53(comparison.since)
      w.u32(comparison.keys)
    } else if ('version' in comparison) w.u53(comparison.version)
    else if ('value' in comparison) w.bytes(comparison.value)
  }
  for (const steps of [success, failure]) {
    writeU16(w, steps.length)
    for (const step of steps) {
      const hasOptions = step.kind === STEP_ENQUEUE && Boolean(step.ifAbsent || step.attempts || step.trace)
      w.u8(hasOptions ? STEP_ENQUEUE_WITH : step.kind)
      writeKey(w, step.key)
      if (step.kind === STEP_PUT_LASTING) {
        w.u53(step.ttlMs)
        w.u53(step.session)
      } else if (step.kind === STEP_PUT_KEEPING) w.u53(step.session)
      else if (step.kind === STEP_INCREMENT) {
        w.u53(step.ttlMs)
        w.u8(step.by < 0 ? 1 : 0)
        w.u53(Math.abs(step.by))
      } else if (step.kind === STEP_ENQUEUE) {
        w.u53(step.delayMs)
        if (hasOptions) {
          w.u8(step.ifAbsent ? 1 : 0)
          w.u32(step.attempts ?? 0)
          writeTrace(w, step.trace ?? EMPTY_BYTES)
        }
      } else if (step.kind === STEP_COMPLETE) {
        w.u53(step.session)
        w.u53(step.token)
      }
      if ('value' in step) w.bytes(step.value)
    }
  }
  return w.view()
}

function hasTtl(step: Step): boolean {
  return step.kind === STEP_ENQUEUE ? step.delayMs !== 0 : 'ttlMs' in step && step.ttlMs !== 0
}

/** The initial size of the hash set of written keys. It grows to twice the number of steps in a branch. */
const FEW_SLOTS = 64

/** A parsed transaction, as positions in its buffer. Instances are reused, so that parsing allocates nothing. */
export class ParsedTxn {
  guards = 0
  guardsAt = 0
  comparisons = 0
  comparisonsAt = 0
  success = 0
  successAt = 0
  failure = 0
  failureAt = 0
  /** Whether some step binds its key to a session. */
  bindsKeys = false
  comparesJson = false
  hasIncrements = false
  hasJobs = false
  /** Whether some enqueue has `ifAbsent`, and whether one may have notes. */
  hasIfAbsent = false
  hasNotes = false
  /** The offset of the length of the job's name in the step that has a claim, or 0. */
  claimAt = 0
  /** The encoded size of the transaction. */
  bytes = 0
  /** The state machine version that the group needs to admit the transaction. */
  since = SINCE_FIRST
  readonly #steps = new StepCursor()
  /** A hash set of the keys that the branch has written so far. A slot holds 1 + the key's offset, or 0 if free. */
  #written = new Int32Array(FEW_SLOTS)
  /** The number of slots in use, a power of two. */
  #slots = FEW_SLOTS

  /** Parses [start, end). Returns a message if the transaction is invalid. */
  parse(b: Uint8Array, start: number, end: number): string | undefined {
    if (end - start > MAX_TXN_BYTES) return `txn of ${end - start} bytes is above the limit of ${MAX_TXN_BYTES}`
    if (start + 2 > end) return 'txn is truncated'
    const timed = b[start] === OP_TXN_TIMED
    this.bindsKeys = false
    this.comparesJson = false
    this.hasIncrements = false
    this.hasJobs = false
    this.hasIfAbsent = false
    this.hasNotes = false
    this.claimAt = 0
    this.bytes = end - start
    this.since = SINCE_FIRST
    this.guards = b[start + 1]!
    this.guardsAt = start + 2
    let at = guardsEnd(b, start + 2, end, this.guards, 'txn')
    if (typeof at === 'string') return at
    if (at + 2 > end) return 'txn is truncated'
    this.comparisons = readU16(b, at)
    this.comparisonsAt = at + 2
    let parts = this.comparisons
    if (parts > MAX_TXN_PARTS) return tooManyParts(parts)
    at += 2
    let inRanges = 0
    for (let i = 0; i < this.comparisons; i++) {
      const isRange = b[at] === RANGE_UNCHANGED
      this.comparesJson ||= b[at]! > AS_JSON
      at = comparisonEnd(b, at, end)
      if (typeof at === 'string') return at
      if (!isRange) continue
      inRanges += readU32(b, at - 4)
      if (inRanges > MAX_UNCHANGED_KEYS)
        return `txn: ranges of ${inRanges} keys are above the limit of ${MAX_UNCHANGED_KEYS}`
    }
    if (at + 2 > end) return 'txn is truncated'
    this.success = readU16(b, at)
    this.successAt = at + 2
    parts += this.success
    if (parts > MAX_TXN_PARTS) return tooManyParts(parts)
    at = this.#stepsEnd(b, at + 2, end, this.success, timed)
    if (typeof at === 'string') return at
    if (at + 2 > end) return 'txn is truncated'
    this.failure = readU16(b, at)
    this.failureAt = at + 2
    parts += this.failure
    if (parts > MAX_TXN_PARTS) return tooManyParts(parts)
    at = this.#stepsEnd(b, at + 2, end, this.failure, timed)
    if (typeof at === 'string') return at
    if (this.hasIncrements) this.since = SINCE_INCREMENT_STEPS
    if (this.hasJobs) this.since = this.hasIfAbsent ? SINCE_JOB_RULES : SINCE_QUEUES
    return at === end ? undefined : `txn: ${end - at} unexpected trailing bytes`
  }

  /** Whether the success branch completes the claimed job. */
  get completesJob(): boolean {
    return this.claimAt !== 0 && this.claimAt < this.failureAt
  }

  /** Returns a cursor before the first step of a branch. The default cursor is shared, so it allows one walk at a time. */
  stepsOf(branch: 'success' | 'failure', cursor = this.#steps): StepCursor {
    return branch === 'success'
      ? cursor.begin(this.successAt, this.success)
      : cursor.begin(this.failureAt, this.failure)
  }

  #stepsEnd(b: Uint8Array, at: number, end: number, count: number, timed: boolean): number | string {
    let writes = 0
    for (let i = 0; i < count; i++) {
      if (at >= end) return 'txn: step is truncated'
      const kind = b[at]!
      if (kind < STEP_PUT || kind > STEP_ENQUEUE_WITH) return `txn: unknown step ${kind}`
      const afterKey = keyEnd(b, at + 1, end, 'txn: key of a step')
      if (typeof afterKey === 'string') return afterKey
      if (kind >= STEP_ENQUEUE) {
        const after = this.#jobStepEnd(b, at, afterKey, end, timed)
        if (typeof after === 'string') return after
        at = after
        continue
      }
      if (kind !== STEP_GET) {
        if (writes++ === 0) this.#forget(count)
        if (this.#isWritten(b, at + 1, afterKey)) return 'txn: a key is written twice'
      }
      at = afterKey
      if (kind === STEP_PUT_LASTING) {
        const why = this.#lifetimeProblem(b, at, end, timed)
        if (why !== undefined) return why
        at += LIFETIME_BYTES
      } else if (kind === STEP_PUT_KEEPING) {
        const session = wholeNumber(b, at, end)
        if (session < 0) return 'txn: session is not a valid id'
        if (session > 0) this.bindsKeys = true
        at += 8
      } else if (kind === STEP_INCREMENT) {
        const why = ttlProblem(b, at, end, timed)
        if (why !== undefined) return why
        if (wholeNumber(b, at + 9, end) < 0 || b[at + 8]! > 1) return 'txn: the amount of an increment is not valid'
        this.hasIncrements = true
        at += INCREMENT_BYTES
      }
      if (kind === STEP_DELETE || kind === STEP_GET || kind === STEP_INCREMENT) continue
      const after = valueEnd(b, at, end)
      if (typeof after === 'string') return after
      at = after
    }
    return at
  }

  #jobStepEnd(b: Uint8Array, start: number, at: number, end: number, timed: boolean): number | string {
    const kind = b[start]!
    this.hasJobs = true
    const problem = jobNameProblem(b.subarray(start + 3, at), kind === STEP_ENQUEUE || kind === STEP_ENQUEUE_WITH)
    if (problem !== undefined) return `txn: ${problem}`
    if (kind === STEP_ENQUEUE) return ttlProblem(b, at, end, timed) ?? valueEnd(b, at + 8, end)
    if (kind === STEP_ENQUEUE_WITH) {
      if (at + 14 > end || b[at + 8]! > 1 || b[at + 13]! > MAX_TRACE_BYTES)
        return 'txn: the options of a job are not valid'
      this.hasIfAbsent ||= b[at + 8] === 1
      this.hasNotes = true
      return ttlProblem(b, at, end, timed) ?? valueEnd(b, at + 14 + b[at + 13]!, end)
    }
    if (kind !== STEP_COMPLETE) return at
    if (this.claimAt !== 0) return 'txn: a transaction can complete only one job'
    this.claimAt = start + 1
    return wholeNumber(b, at, end) < 1 || wholeNumber(b, at + 8, end) < 1
      ? 'txn: a claim is not valid'
      : at + CLAIM_BYTES
  }

  #lifetimeProblem(b: Uint8Array, at: number, end: number, timed: boolean): string | undefined {
    const why = ttlProblem(b, at, end, timed)
    if (why !== undefined) return why
    const session = wholeNumber(b, at + 8, end)
    if (session < 0) return 'txn: session is not a valid id'
    if (wholeNumber(b, at, end) === 0 && session === 0)
      return 'txn: a step with a lifetime has neither a ttl nor a session'
    if (session > 0) this.bindsKeys = true
    return undefined
  }

  /** Clears the set of written keys and sizes it for a branch with this many steps. */
  #forget(steps: number): void {
    this.#slots = FEW_SLOTS
    while (this.#slots < 2 * steps) this.#slots *= 2
    if (this.#written.length < this.#slots) this.#written = new Int32Array(this.#slots)
    else this.#written.fill(0, 0, this.#slots)
  }

  /** Adds the key to the set of written keys, and returns whether it was already there. */
  #isWritten(b: Uint8Array, at: number, end: number): boolean {
    const written = this.#written
    const mask = this.#slots - 1
    for (let slot = hashKey(b, at + 2, end) & mask; ; slot = (slot + 1) & mask) {
      const other = written[slot]! - 1
      if (other < 0) {
        written[slot] = at + 1
        return false
      }
      if (compareBytes(b, at + 2, end, b, other + 2, other + 2 + readU16(b, other)) === 0) return true
    }
  }
}

/** Returns the size of the operand at `at` of a valid comparison. */
export function operandBytes(relation: number, b: Uint8Array, at: number): number {
  if (relation === RANGE_UNCHANGED) return 15 + readU16(b, at)
  return relation <= MISSING ? 0 : relation >= VALUE_EQUAL ? 4 + readU32(b, at) : 8
}

function ttlProblem(b: Uint8Array, at: number, end: number, timed: boolean): string | undefined {
  const ttlMs = wholeNumber(b, at, end)
  if (ttlMs < 0 || ttlMs > MAX_TTL_MS) return `txn: ttl of ${ttlMs} ms is not between 1 ms and ten years`
  // A TTL is allowed only in a transaction of kind OP_TXN_TIMED. A TTL counts from the log time, and only for that
  // kind is the log time guaranteed to reflect the transaction's arrival.
  if (ttlMs > 0 && !timed) return 'txn: a ttl is allowed only in a timed transaction'
  return undefined
}

function tooManyParts(parts: number): string {
  return `txn has at least ${parts} comparisons and steps, above the limit of ${MAX_TXN_PARTS}`
}

function comparisonEnd(b: Uint8Array, at: number, end: number): number | string {
  if (at >= end) return 'txn: comparison is truncated'
  const relation = b[at]!
  if (relation === RANGE_UNCHANGED) return unchangedEnd(b, at + 1, end)
  const isJson = relation === AS_JSON + VALUE_EQUAL || relation === AS_JSON + VALUE_NOT_EQUAL
  if (relation < EXISTS || (relation > VALUE_NOT_LIKE && !isJson)) return `txn: unknown relation ${relation}`
  const afterKey = keyEnd(b, at + 1, end, 'txn: key of a comparison')
  if (typeof afterKey === 'string' || relation <= MISSING) return afterKey
  if (relation >= VALUE_EQUAL) return valueEnd(b, afterKey, end)
  if (afterKey + 8 > end) return 'txn: version is truncated'
  if (readU32(b, afterKey + 4) > 0x1f_ffff) return 'txn: version is above 2^53'
  return afterKey + 8
}

function unchangedEnd(b: Uint8Array, start: number, end: number): number | string {
  const startEnd = boundEnd(b, start, end, 'txn: start of a range')
  if (typeof startEnd === 'string') return startEnd
  const at = boundEnd(b, startEnd, end, 'txn: end of a range')
  if (typeof at === 'string') return at
  if (at + 13 > end) return 'txn: range is truncated'
  if (b[at]! > 1) return `txn: range has unknown flags ${b[at]}`
  if (wholeNumber(b, at + 1, end) < 0) return 'txn: index of a range is above 2^53'
  return at + 13
}

function valueEnd(b: Uint8Array, at: number, end: number): number | string {
  if (at + 4 > end) return 'txn: value is truncated'
  const length = readU32(b, at)
  if (length > MAX_VALUE_BYTES) return `txn: value of ${length} bytes is above the limit of ${MAX_VALUE_BYTES}`
  return at + 4 + length > end ? 'txn: value is truncated' : at + 4 + length
}
