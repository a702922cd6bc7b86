// Tracks the disk writes in flight (R2, PROTOCOL 7). There are two ordered queues, called lanes: one for the log and
// one for snapshots. Each write can have callbacks that run once the write is durable.
import { assert, Recent } from '@coppice/protocol'
import type { Durations, Index, Millis } from '@coppice/protocol'
import { isBulk } from '../storage/disk-lanes.ts'
import type { DiskWrite, ReplicaMeta } from '../stored.ts'
import type { Services } from './services.ts'

type Needs = Pick<Services, 'role' | 'step'>

interface PendingWrite {
  readonly token: number
  begunAt: Millis
  /** The index below which the log is durable once this write completes, or -1 if the write does not affect the log. */
  readonly durableTo: Index
  readonly meta: ReplicaMeta | undefined
  /**
   * `own` is the size of this write in bytes. `bytes` is the total size of all outstanding writes when this write
   * started, including this write.
   */
  readonly own: number
  readonly bytes: number
  readonly callbacks: (() => void)[]
}

export class DiskQueue {
  /** All entries below this index are on this disk. */
  durableIndex: Index
  /** The metadata that is on this disk. */
  durableMeta: ReplicaMeta
  /** The durations of recent writes in the log's lane. */
  readonly recent = new Recent()
  /** The duration of the last of those writes. */
  lastMs: Millis = 0
  /** The size of all log records that this core has begun to write. */
  recordBytes = 0
  readonly #s: Needs
  readonly #took: Durations
  readonly #log: PendingWrite[] = []
  readonly #bulk: PendingWrite[] = []
  #nextToken = 1
  #bytes = 0

  /** `took` records the durations of writes in the log's lane. */
  constructor(s: Needs, durableIndex: Index, took: Durations) {
    this.#s = s
    this.#took = took
    this.durableIndex = durableIndex
    this.durableMeta = s.role.meta
  }

  /**
   * Starts one atomic disk write. `durableTo` is the index after the last log entry in the write, or -1 if the write
   * has no entries. `then` runs once the write is durable.
   */
  write(writes: readonly DiskWrite[], durableTo: Index, then?: () => void): void {
    const { now, effects } = this.#s.step
    const token = this.#nextToken++
    let meta: ReplicaMeta | undefined
    let own = 0
    for (const w of writes) {
      if (w.kind === 'meta') meta = w.meta
      else if (w.kind === 'record' || w.kind === 'snapshotChunk') own += w.bytes.length
      if (w.kind === 'record') this.recordBytes += w.bytes.length
    }
    this.#bytes += own
    const callbacks = then === undefined ? [] : [then]
    const lane = isBulk(writes) ? this.#bulk : this.#log
    lane.push({ token, begunAt: now, durableTo, meta, own, bytes: this.#bytes, callbacks })
    effects.push({ kind: 'write', token, writes })
  }

  /**
   * Starts a write of the metadata. The change takes effect in memory immediately. This is safe because later writes
   * reach the disk after this one.
   */
  writeMeta(change: Partial<ReplicaMeta>, then?: () => void): void {
    const { role } = this.#s
    role.updateMeta(change)
    this.write([{ kind: 'meta', meta: role.meta }], -1, then)
  }

  /**
   * Runs `then` once all log and metadata writes that have been started are durable, or immediately if none is
   * outstanding.
   */
  whenDurable(then: () => void): void {
    const last = this.#log[this.#log.length - 1]
    if (last === undefined) then()
    else last.callbacks.push(then)
  }

  onWritten(token: number): void {
    const { now } = this.#s.step
    const lane = this.#bulk[0]?.token === token ? this.#bulk : this.#log
    const first = lane.shift()
    assert(
      first !== undefined && first.token === token,
      'writes become durable in the order in which they were begun (R2)',
    )
    if (lane === this.#log) {
      const tookMs = now - first.begunAt
      this.lastMs = tookMs
      this.#took.add(tookMs)
      this.recent.add(now, tookMs)
    }
    this.#bytes -= first.own
    if (first.durableTo > this.durableIndex) this.durableIndex = first.durableTo
    if (first.meta !== undefined) this.durableMeta = first.meta
    for (const run of first.callbacks) run()
  }

  /** The number of outstanding writes, including snapshot writes. */
  get outstanding(): number {
    return this.#log.length + this.#bulk.length
  }

  /** Whether a write of a snapshot is outstanding. */
  get writesSnapshot(): boolean {
    return this.#bulk.length > 0
  }

  /** The start time of the oldest outstanding log or metadata write, or Infinity if there is none. */
  get oldestBegunAt(): Millis {
    return this.#log[0]?.begunAt ?? Infinity
  }

  /** The bytes that were outstanding when the oldest outstanding write started, including that write's own bytes. */
  get oldestBytes(): number {
    return this.#log[0]?.bytes ?? 0
  }

  /** Records that the process was paused for `sleptMs` until `now`. That time must not count as disk latency. */
  forgive(now: Millis, sleptMs: Millis): void {
    for (const p of this.#log) p.begunAt = Math.min(now, p.begunAt + sleptMs)
  }
}
