// Expires the keys, sessions and locks of vKV as the log's time passes (PROTOCOL 9). The primary logs a tick when
// `dueAt` is reached, so all replicas do this work at the same index.
import type { Index, Millis, ShortTrouble } from '@coppice/protocol'
import { finish, type ChangeSink, type Job } from '@coppice/replica'
import { KvState } from './kv-state.ts'
import { BYTES_PER_TICK, endDue, ENDS_PER_TICK } from './store/expiry.ts'
import { SINCE_FORGOTTEN_LOCKS, SINCE_SHORT_GRACE, SINCE_SMALL_TICKS } from './wire/since.ts'

export abstract class KvTicks extends KvState {
  /** The number of expirations in the latest consecutive ticks that reached their size limit. It is not replicated. */
  #continuedEnds = 0

  get dueAt(): Millis {
    const { expiries, quotas, vkv9Grace } = this.store
    return this.#mustForgetLocks || quotas.isCounting ? 0 : Math.min(expiries.dueAt, vkv9Grace.dueAt)
  }

  /** @internal */
  get detectsOutagesFrom(): Millis {
    return this.store.vkv9Grace.nearAt
  }

  /** @internal */
  get holders(): number | undefined {
    const { grace, locks, sessions } = this.store
    return grace.isEnabled ? sessions.table.count + locks.table.count - locks.abandoned.count : undefined
  }

  /** @internal */
  get etcdLeases(): number {
    return this.store.etcd.leaseCount
  }

  /** @internal */
  get postponedHolders(): number {
    return this.store.grace.postponed
  }

  /** @internal */
  get knowsShortTrouble(): boolean {
    return this.registry.has(SINCE_SHORT_GRACE)
  }

  /** @internal Large values thus expire at the same rate as small ones. */
  get continuesTick(): boolean {
    return this.#continuedEnds > 0
  }

  get #mustForgetLocks(): boolean {
    return this.store.locks.abandoned.areTooMany && this.registry.has(SINCE_FORGOTTEN_LOCKS)
  }

  tick(index: Index, elapsedMs: Millis, changes: ChangeSink, stalledAt?: Millis, short?: ShortTrouble): void {
    finish(this.tickInSlices(index, elapsedMs, changes, stalledAt, short))
  }

  /** @internal */
  protected *tickInSlices(
    index: Index,
    elapsedMs: Millis,
    changes: ChangeSink,
    stalledAt?: Millis,
    short?: ShortTrouble,
  ): Job {
    this.lastIndex = index
    const store = this.store
    const now = store.passTo(elapsedMs)
    store.locks.at(index, now, changes)
    if (stalledAt !== undefined) store.grace.onTrouble(index, now, stalledAt, short)
    yield* store.vkv9Grace.tick(index, now)
    const maxBytes = this.registry.has(SINCE_SMALL_TICKS) ? BYTES_PER_TICK : Infinity
    const ends = yield* endDue(store, index, now, changes, maxBytes)
    this.#continuedEnds = ends > 0 && this.#continuedEnds + ends < ENDS_PER_TICK ? this.#continuedEnds + ends : 0
    if (this.#mustForgetLocks) yield* store.locks.abandoned.forgetOldest(index)
    store.quotas.countSome()
  }
}
