// The rows of all queues, in one table. Each job has its record, and one row that orders it among the jobs of its state.
// Finding the next job thus takes logarithmic time, and a delayed job becomes ready without any write.
//
//   job:               u8 0 · job name  →  u8 state · u32 attempt · u53 session · u53 token · place · error
//   pending, dead:     u8 state · queue · u8 0 · place · id
//   offered, running:  u8 state · queue · u8 0 · u64 session · id
//   waiting worker:    u8 5 · queue · u8 0 · u64 index · u64 session
//   worker:            u8 6 · u8 0 · u64 session · queue  →  u53 index of its waiting row (0: none) · policy
//   wake-up:           u8 7 · queue · u8 0  →  u53 time
//   place:             u64 time · u64 index · u32 position within that entry
//
// Numbers in keys are big-endian, so that byte order equals numeric order.
import { copyOfRange, EMPTY_BYTES, readU32, readU53, Writer, type Index } from '@coppice/protocol'
import { ID_BYTES, writeOrdered } from '../../table/expiry-index.ts'
import { keysFrom } from '../../table/keys-from.ts'
import { Table } from '../../table/table.ts'
import { keyBehindPrefix } from '../../wire/queries/queries.ts'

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

export const PLACE_BYTES = 20
/** The offsets in a job's record. */
const PLACE_AT = 21
const ERROR_AT = PLACE_AT + PLACE_BYTES

export interface JobRecord {
  readonly state: number
  /** The number of attempts so far, including one that is offered or running. */
  readonly attempt: number
  /** The worker and the token of its claim, or 0. */
  readonly session: Index
  readonly token: Index
  /** When the job becomes ready, or when it has died. A claim keeps it, so that a released job loses no time. */
  readonly place: Uint8Array
  /** Why the latest failed attempt has failed. */
  readonly error: Uint8Array
}

export const isClaimed = ({ state }: JobRecord): boolean => state === OFFERED || state === RUNNING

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

  /** The result is valid until the table next changes. */
  get(): Uint8Array | undefined {
    const handle = this.#find()
    return handle === 0 ? undefined : this.table.valueOf(handle)
  }

  put(index: Index, value: Uint8Array = EMPTY_BYTES, length = value.length): void {
    this.table.put(this.#find(), index, this.#key.buffer, 0, this.#key.length, value, 0, length)
  }

  remove(index: Index): void {
    this.table.remove(this.#find(), index)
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
    const handle = this.#atJob(name).#find()
    if (handle === 0) return undefined
    const b = this.table.valueOf(handle)
    return {
      state: b[0]!,
      attempt: readU32(b, 1),
      session: readU53(b, 5),
      token: readU53(b, 13),
      place: copyOfRange(b, PLACE_AT, ERROR_AT),
      error: b.length === ERROR_AT ? EMPTY_BYTES : copyOfRange(b, ERROR_AT, b.length),
    }
  }

  /** Replaces a job's record `old`, and moves its row. Undefined stands for no job. */
  setJob(index: Index, name: Uint8Array, old: JobRecord | undefined, next: JobRecord | undefined): void {
    if (old !== undefined) this.#atRowOf(name, old).remove(index)
    if (next === undefined) return this.#atJob(name).remove(index)
    this.#atRowOf(name, next).put(index)
    const w = this.#value
    w.reset()
    w.u8(next.state)
    w.u32(next.attempt)
    w.u53(next.session)
    w.u53(next.token)
    w.rawRange(next.place, 0, PLACE_BYTES)
    w.rawRange(next.error, 0, next.error.length)
    this.#atJob(name).put(index, w.buffer, w.length)
  }

  #atJob(name: Uint8Array): this {
    this.#begin(JOB, name, name.length)
    return this
  }

  #atRowOf(name: Uint8Array, job: JobRecord): this {
    const idAt = name.indexOf(0) + 1
    const w = this.#begin(job.state, name, idAt)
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
