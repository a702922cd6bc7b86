// The limit of a queue, and the starts that count towards its rate (vkv/14; PROTOCOL 9, rule Q10).
//
//   u8 is paused · limit · u16 n · n × (u53 time · u32 starts) · (u53 session · u32 claims) …
//
// The store does not see when a handler starts: a failover can delay the reply with its claim by seconds. A claim therefore
// takes one of the rate's places from the moment that it is made, until a period after its worker has told of the start.
import { Reader, Writer, type Index, type Millis } from '@coppice/protocol'
import { readU16, writeU16 } from '../../wire/operation-parts.ts'
import { readLimit, writeLimit, type LimitChange, type StoredLimit } from '../../wire/queues/queue-operations.ts'
import { CANCELLED, CLAIMED, LIMIT, REPLACED, type QueueRows } from './queue-rows.ts'

/** The times of starts are rounded up to this part of the period, which bounds the size of the row. */
const STEPS = 50

export class Limit {
  rule: StoredLimit = {}
  #isPaused = false
  /** The recent starts, oldest first. */
  #starts: { readonly at: Millis; count: number }[] = []
  /** By session, the claims whose starts the worker has yet to tell of. */
  readonly #unstarted = new Map<Index, number>()
  #hasChanged = false
  readonly #rows: QueueRows
  readonly #queue: Uint8Array

  constructor(rows: QueueRows, queue: Uint8Array) {
    this.#rows = rows
    this.#queue = queue
  }

  /** Returns undefined if the queue has neither a limit nor a pause. */
  static of(rows: QueueRows, queue: Uint8Array): Limit | undefined {
    const row = rows.at(LIMIT, queue).get()
    if (row === undefined) return undefined
    const [limit, r] = [new Limit(rows, queue), new Reader(row)]
    limit.#isPaused = r.u8() === 1
    limit.rule = readLimit(r)
    for (let n = readU16(row, r.skip(2)); n > 0; n--) limit.#starts.push({ at: r.u53(), count: r.u32() })
    while (r.at < r.end) limit.#unstarted.set(r.u53(), r.u32())
    return limit
  }

  get isPaused(): boolean {
    return this.#isPaused || this.rule.running === 0
  }

  /** The recent starts still count under a new rate. */
  change(change: LimitChange, now: Millis): void {
    const perMs = this.rule.rate?.perMs
    const { running, ...others } = this.rule
    if (typeof change === 'object') this.rule = change
    else this.#isPaused = change === 'pause'
    if (change === 'remove') this.rule = {}
    if (change === 'resume' && running === 0) this.rule = others
    // The steps of a long period reach far into the future.
    if (this.rule.rate?.perMs !== perMs)
      this.#starts = this.#starts.map(({ at, count }) => ({ at: Math.min(at, now + 1), count }))
    if (this.rule.rate === undefined) {
      this.#starts = []
      this.#unstarted.clear()
    }
    this.#hasChanged = true
  }

  /** The number of jobs that may be handed out now. */
  room(now: Millis): number {
    return Math.max(0, Math.min(this.#freePlaces(), this.#freeStarts(now)))
  }

  /** When there is no room: the next time at which there may be some without a request, or Infinity. */
  opensAt(): Millis {
    const [oldest] = this.#starts
    return oldest === undefined || this.#freePlaces() <= 0 ? Infinity : oldest.at + this.rule.rate!.perMs
  }

  /** A negative count takes back claims whose handlers have not started. */
  onClaims(session: Index, count: number): void {
    if (this.rule.rate === undefined || count === 0) return
    const unstarted = (this.#unstarted.get(session) ?? 0) + count
    if (unstarted > 0) this.#unstarted.set(session, unstarted)
    else this.#unstarted.delete(session)
    this.#hasChanged = true
  }

  /** Records that all but `unstarted` of the worker's claims have started by now. */
  onStarts(session: Index, unstarted: number, now: Millis): void {
    const count = (this.#unstarted.get(session) ?? 0) - unstarted
    if (count <= 0) return
    if (unstarted === 0) this.#unstarted.delete(session)
    else this.#unstarted.set(session, unstarted)
    this.#forget(now)
    const stepMs = Math.ceil(this.rule.rate!.perMs / STEPS)
    const at = Math.ceil((now + 1) / stepMs) * stepMs
    const last = this.#starts.at(-1)
    if (last !== undefined && last.at >= at) last.count += count
    else this.#starts.push({ at, count })
    // Only a period that has become longer leaves this many. Counting a start as later is safe.
    if (this.#starts.length > 2 * STEPS) this.#starts[1]!.count += this.#starts.shift()!.count
    this.#hasChanged = true
  }

  save(index: Index): void {
    if (!this.#hasChanged) return
    const row = this.#rows.at(LIMIT, this.#queue)
    if (!this.#isPaused && this.rule.running === undefined && this.rule.rate === undefined) return row.remove(index)
    const w = new Writer(256)
    w.u8(this.#isPaused ? 1 : 0)
    writeLimit(w, this.rule)
    writeU16(w, this.#starts.length)
    for (const [number, count] of [...this.#starts.map(({ at, count }) => [at, count]), ...this.#unstarted]) {
      w.u53(number!)
      w.u32(count!)
    }
    row.put(index, w.view())
  }

  #freePlaces(): number {
    if (this.isPaused) return 0
    let free = this.rule.running ?? Infinity
    if (free === Infinity) return free
    for (const state of [...CLAIMED, REPLACED, CANCELLED]) free -= this.#rows.at(state, this.#queue).count()
    return free
  }

  #freeStarts(now: Millis): number {
    if (this.rule.rate === undefined) return Infinity
    this.#forget(now)
    let free = this.rule.rate.max
    for (const { count } of this.#starts) free -= count
    for (const count of this.#unstarted.values()) free -= count
    return free
  }

  #forget(now: Millis): void {
    this.#starts = this.#starts.filter(({ at }) => at + this.rule.rate!.perMs > now)
  }
}
