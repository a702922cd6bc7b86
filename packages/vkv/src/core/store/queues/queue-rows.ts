// The rows of all queues, in one table. Each job has its record, and one row that orders it among the jobs of its state.
// Finding the next job thus takes logarithmic time, and a delayed job becomes ready without any write.
//
//   job:               u8 0 · job name  →  u8 state · u32 attempt · u53 session · u53 token · place · {history} · error
//   history:           u53 since · u32 attempts · u8 returns · u8 losses · u8 n · trace       with bit 7 in the state
//   pending, apart, blocked, dead:           u8 state · queue · u8 0 · place · id
//   offered, reserved, running, replaced, cancelled:   u8 state · queue · u8 0 · u64 session · id
//   runs apart:        u8 13 · queue · u8 0 · u64 session · id
//   former attempt:    u8 10 · queue · u8 0 · id  →  u8 replaced or cancelled · u8 is accepted · u53 session · u53 token
//   waiting worker:    u8 5 · queue · u8 0 · u64 index · u64 session
//   worker:            u8 6 · u8 0 · u64 session · queue  →  u53 index of its waiting row (0: none) · policy · {u8 flags}
//   wake-up:           u8 7 · queue · u8 0  →  u53 time
//   limit:             u8 14 · queue · u8 0  →  see limit.ts
//   place:             u64 time · u64 index · u32 position within that entry
//
// The parts in braces and the rows from 8 on exist since vkv/14.
// Numbers in keys are big-endian, so that byte order equals numeric order.
import { copyOfRange, EMPTY_BYTES, readU32, readU53, Writer, type Index, type Millis } from '@coppice/protocol'
import { ID_BYTES, readOrdered, writeOrdered } from '../../table/expiry-index.ts'
import { keysFrom } from '../../table/keys-from.ts'
import { Table } from '../../table/table.ts'
import { keyBehindPrefix } from '../../wire/queries/queries.ts'
import { writeTrace } from '../../wire/queues/work.ts'

export const JOB = 0
/** The job is ready once the log time has reached the time of its place, and delayed until then. */
export const PENDING = 1
/** The store has handed the job to a waiting worker, which has yet to accept it. */
export const OFFERED = 2
export const RUNNING = 3
export const DEAD = 4
export const WAITING = 5
export const WORKER = 6
export const WAKE_UP = 7
/** Like PENDING, for a job that may have killed its workers. A worker runs one such job at a time. */
export const APART = 8
/** Like PENDING, but the job must wait for the end of a former attempt with its id. */
export const BLOCKED = 9
export const FORMER = 10
export const REPLACED = 11
export const CANCELLED = 12
export const RUNS_APART = 13
export const LIMIT = 14
/** A worker has claimed the job ahead, and has yet to tell of its start. */
export const RESERVED = 15

/** The states of the jobs that users know as ready or delayed. */
export const UNCLAIMED = [PENDING, APART, BLOCKED]
/** The states of the jobs that users know as running. */
export const CLAIMED = [OFFERED, RESERVED, RUNNING]
/** A job runs apart after this many losses. One loss does not suffice, because most workers die for other reasons. */
export const APART_LOSSES = 2
const HAS_HISTORY = 0x80

export const PLACE_BYTES = 20
/** The offsets in a job's record. */
const PLACE_AT = 21
const HISTORY_AT = PLACE_AT + PLACE_BYTES
const TRACE_AT = HISTORY_AT + 15

export interface JobRecord {
  readonly state: number
  /** The number of attempts so far, including one that is claimed. */
  readonly attempt: number
  /** The worker and the token of its claim, or 0. */
  readonly session: Index
  readonly token: Index
  /** When the job becomes ready, or when it has died. A claim keeps it, so that a released job loses no time. */
  readonly place: Uint8Array
  /** Why the latest failed attempt has failed. */
  readonly error: Uint8Array
  /** When the job was last enqueued, claimed or given up. Undefined before vkv/14, which has none of the fields below. */
  readonly since: Millis | undefined
  /** The producer's limit of attempts, or 0. */
  readonly attempts: number
  /** How often the job has been given back after its handler had started. */
  readonly returns: number
  /** How often its worker has died, up to APART_LOSSES. All deaths before an acceptance count as one. */
  readonly losses: number
  readonly trace: Uint8Array
}

export const isClaimed = ({ state }: JobRecord): boolean => state === RUNNING || state === OFFERED || state === RESERVED
const runsApart = (job: JobRecord): boolean => job.losses === APART_LOSSES && isClaimed(job)

export class QueueRows {
  readonly table = new Table()
  readonly #key = new Writer(1_024)
  readonly #value = new Writer(128)

  /** Selects a row, or the rows with a prefix, for the next call. */
  at(kind: number, queue: Uint8Array, number?: number, rest: Uint8Array = EMPTY_BYTES): this {
    const w = this.#begin(kind, queue, queue.length)
    w.u8(0)
    if (number !== undefined) this.#ordered(number)
    w.rawRange(rest, 0, rest.length)
    return this
  }

  /** Selects the row that has a job's name as its key. */
  atName(kind: number, name: Uint8Array): this {
    this.#begin(kind, name, name.length)
    return this
  }

  /** The result is valid until the table next changes. */
  get(): Uint8Array | undefined {
    const handle = this.#find()
    return handle === 0 ? undefined : this.table.valueOf(handle)
  }

  put(index: Index, value: Uint8Array = EMPTY_BYTES, length = value.length): void {
    this.table.put(this.#find(), index, this.#key.buffer, 0, this.#key.length, value, 0, length)
  }

  remove(index: Index): void {
    const handle = this.#find()
    if (handle !== 0) this.table.remove(handle, index)
  }

  /** Returns the rest of the first key that has the selected prefix. */
  first(): Uint8Array | undefined {
    const { table } = this
    const { buffer, length } = this.#key
    let rest: Uint8Array | undefined
    table.scan(buffer, 0, length, false, (handle) => {
      if (table.hasPrefix(handle, buffer, 0, length))
        rest = copyOfRange(table.pageOf(handle), table.keyOffset(handle) + length, table.valueOffset(handle))
      return false
    })
    return rest
  }

  /** Yields the rests of the keys with the selected prefix, from the rest `from` on. The table may change meanwhile. */
  all(from: Uint8Array = EMPTY_BYTES): Iterable<Uint8Array> {
    const { length } = this.#key
    this.#key.raw(from)
    return restsFrom(this.table, this.#key.view().slice(), length)
  }

  /** Like `count`, but stops at `most`, and so costs no more in a long queue. */
  countUpTo(most: number, below = Infinity): number {
    const { table } = this
    const { buffer, length } = this.#key
    let count = 0
    table.scan(buffer, 0, length, false, (handle) => {
      if (!table.hasPrefix(handle, buffer, 0, length)) return false
      return readOrdered(table.pageOf(handle), table.keyOffset(handle) + length) < below && ++count < most
    })
    return count
  }

  /** Counts the keys with the selected prefix. With `below`, only those in which a smaller number follows it. */
  count(below?: number): number {
    const w = this.#key
    const { length } = w
    const prefix = w.view().slice()
    if (below === undefined) w.raw(keyBehindPrefix(prefix))
    else {
      w.raw(prefix)
      this.#ordered(below)
    }
    return this.table.countKeys(w.buffer, 0, length, false, length, w.length)
  }

  job(name: Uint8Array): JobRecord | undefined {
    const handle = this.atName(JOB, name).#find()
    if (handle === 0) return undefined
    const b = this.table.valueOf(handle)
    const hasHistory = b[0]! >= HAS_HISTORY
    const errorAt = hasHistory ? TRACE_AT + b[TRACE_AT - 1]! : HISTORY_AT
    return {
      state: b[0]! & ~HAS_HISTORY,
      attempt: readU32(b, 1),
      session: readU53(b, 5),
      token: readU53(b, 13),
      place: copyOfRange(b, PLACE_AT, HISTORY_AT),
      error: b.length === errorAt ? EMPTY_BYTES : copyOfRange(b, errorAt, b.length),
      since: hasHistory ? readU53(b, HISTORY_AT) : undefined,
      attempts: hasHistory ? readU32(b, HISTORY_AT + 8) : 0,
      returns: hasHistory ? b[HISTORY_AT + 12]! : 0,
      losses: hasHistory ? b[HISTORY_AT + 13]! : 0,
      trace: errorAt > TRACE_AT ? copyOfRange(b, TRACE_AT, errorAt) : EMPTY_BYTES,
    }
  }

  /** Replaces a job's record `old`, and moves its row. Undefined stands for no job. */
  setJob(index: Index, name: Uint8Array, old: JobRecord | undefined, next: JobRecord | undefined): void {
    if (old !== undefined) this.#atRowOf(name, old).remove(index)
    if (old !== undefined && runsApart(old)) this.#atRowOf(name, old, RUNS_APART).remove(index)
    if (next === undefined) return this.atName(JOB, name).remove(index)
    this.#atRowOf(name, next).put(index)
    if (runsApart(next)) this.#atRowOf(name, next, RUNS_APART).put(index)
    const w = this.#value
    w.reset()
    w.u8(next.since === undefined ? next.state : next.state | HAS_HISTORY)
    w.u32(next.attempt)
    w.u53(next.session)
    w.u53(next.token)
    w.rawRange(next.place, 0, PLACE_BYTES)
    if (next.since !== undefined) {
      w.u53(next.since)
      w.u32(next.attempts)
      w.u8(next.returns)
      w.u8(next.losses)
      writeTrace(w, next.trace)
    }
    w.rawRange(next.error, 0, next.error.length)
    this.atName(JOB, name).put(index, w.buffer, w.length)
  }

  #atRowOf(name: Uint8Array, job: JobRecord, kind = job.state): this {
    const idAt = name.indexOf(0) + 1
    const w = this.#begin(kind, name, idAt)
    if (isClaimed(job)) this.#ordered(job.session)
    else w.rawRange(job.place, 0, PLACE_BYTES)
    w.rawRange(name, idAt, name.length)
    return this
  }

  #begin(kind: number, name: Uint8Array, end: number): Writer {
    const w = this.#key
    w.reset()
    w.u8(kind)
    w.rawRange(name, 0, end)
    return w
  }

  #ordered(number: number): void {
    const at = this.#key.grow(ID_BYTES)
    writeOrdered(this.#key.buffer, at, number)
  }

  #find(): number {
    return this.table.find(this.#key.buffer, 0, this.#key.length)
  }
}

function* restsFrom(table: Table, start: Uint8Array, prefixBytes: number): Generator<Uint8Array> {
  for (const key of keysFrom(table, start, (handle) => table.hasPrefix(handle, start, 0, prefixBytes)))
    yield key.subarray(prefixBytes)
}
