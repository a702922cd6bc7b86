// Renewals go before watch events. While a fleet reconnects, the changes that go to hundreds of watchers are collected
// here, and each watcher gets them in one message. Flow control counts them as sent, which bounds their memory.
import { WATCH_BATCH_BYTES, type Index, type Millis, type Ops } from '@coppice/protocol'
import { WATCHES } from '../../tuning.ts'
import { joinChanges } from './join-changes.ts'
import type { Watch } from './watch.ts'

type Send = (watch: Watch, changes: Ops, next: Index) => void

export class DeferredChanges {
  readonly #send: Send
  readonly #byWatch = new Map<Watch, { readonly changes: Ops; readonly next: Index }>()
  /** The results of appending `added`, by what preceded it. The watchers of a topic share them. */
  #joined: { readonly added: Ops; readonly results: Map<Ops, Ops> } | undefined
  #busyUntil: Millis = -Infinity
  #firstAt: Millis = 0

  constructor(send: Send) {
    this.#send = send
  }

  get dueAt(): Millis {
    return this.#byWatch.size === 0 ? Infinity : Math.min(this.#busyUntil, this.#firstAt + WATCHES.maxDeferralMs)
  }

  /** Called when a clerk has moved to this member, and while clients wait to be served. */
  noteBusy(now: Millis, cause: keyof typeof WATCHES.busyMs): void {
    const { busyMs } = WATCHES
    this.#busyUntil = Math.min(Math.max(this.#busyUntil, now) + busyMs[cause], now + busyMs.backlog)
  }

  /** Sends changes, for which there are `watchers` in all, now or later. Those of one watch keep their order. */
  offer(now: Millis, watch: Watch, changes: Ops, next: Index, watchers: number): void {
    const before = this.#byWatch.get(watch)?.changes
    // Stream 0 has the application's data. The others carry grants of locks and recalls, which have deadlines.
    const mayWait = watchers > WATCHES.fleet && watch.stream === 0 && now < this.#busyUntil
    if (!mayWait || sizeOf(changes) + sizeOf(before) > WATCH_BATCH_BYTES) {
      this.release(watch)
      return this.#send(watch, changes, next)
    }
    if (this.#byWatch.size === 0) this.#firstAt = now
    this.#byWatch.set(watch, { changes: before === undefined ? changes : this.#join(before, changes), next })
  }

  release(watch: Watch): void {
    const deferred = this.#byWatch.get(watch)
    if (deferred === undefined) return
    this.discard(watch)
    this.#send(watch, deferred.changes, deferred.next)
  }

  discard(watch: Watch): void {
    this.#byWatch.delete(watch)
    if (this.#byWatch.size === 0) this.#joined = undefined
  }

  tick(now: Millis): void {
    if (now >= this.dueAt) for (const watch of this.#byWatch.keys()) this.release(watch)
  }

  #join(before: Ops, added: Ops): Ops {
    if (this.#joined?.added !== added) this.#joined = { added, results: new Map() }
    const { results } = this.#joined
    if (!results.has(before)) results.set(before, joinChanges([before, added]))
    return results.get(before)!
  }
}

const sizeOf = (changes: Ops | undefined): number => (changes === undefined ? 0 : changes.end - changes.start)
