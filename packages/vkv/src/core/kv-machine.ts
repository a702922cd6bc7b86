// vKV, the versioned key-value store, as a replicated state machine (PROTOCOL 9, Grove §6). It maps each key to a value
// and a version, and also holds locks. A version is the index of the log entry that wrote the value, and is part of the
// state. This file runs operations, expiry and queries. kv-rules.ts checks requests, and kv-state.ts saves the state.
import type { Index, Millis, ShortTrouble, Writer } from '@coppice/protocol'
import { finish, ValueNotLoaded } from '@coppice/replica'
import type {
  Asker,
  ChangeSink,
  LogPosition,
  QueryCaller,
  RepeatRules,
  Slicing,
  StateMachine,
  Job,
} from '@coppice/replica'
import { applyOnce } from './apply-once.js'
import { KvState } from './kv-state.js'
import { legacyRejectionOf } from './native/compat/legacy-rejection.js'
import { decidingValues } from './native/needed-values.js'
import { prefetchKeys } from './native/prefetch.js'
import { Repeats } from './native/repeats.js'
import { NAMES, OPERATIONS } from './operation-table.js'
import { answerQuery } from './queries.js'
import { quotaRefusal } from './quota-requests.js'
import { BYTES_PER_TICK, endDue, ENDS_PER_TICK } from './store/expiry.js'
import { returnsExpired } from './store/lifetimes/returns-expired.js'
import { COPIED_BYTES_SHIFT, countWork, workDone } from './table/work.js'
import { WantedVersions } from './wanted-versions.js'
import { SINCE_FORGOTTEN_LOCKS, SINCE_SHORT_GRACE, SINCE_SMALL_TICKS } from './wire/since.js'

/** @internal The KV store as a state machine: keys with values and versions, and locks. */
export class KvMachine extends KvState implements StateMachine {
  /** The names of operations and queries in metrics. */
  readonly names = NAMES
  /** @internal */
  readonly repeats: RepeatRules = new Repeats(this.bytes, {
    caches: () => this.store.caches,
    keys: () => this.store.keys,
    lastIndex: () => this.lastIndex,
  })
  /** @internal */
  readonly slicing: Slicing = {
    work: workDone,
    apply: (index, elapsedMs, buffer, start, end, out, changes, asker) => {
      countWork(1 + ((end - start) >> COPIED_BYTES_SHIFT))
      this.store.sessions.owners.asker = asker
      try {
        return this.#apply(index, elapsedMs, buffer, start, end, out, changes)
      } catch (error) {
        if (!(error instanceof ValueNotLoaded)) throw error
        return this.#applyWhenLoaded(buffer, this.#apply.bind(this, index, elapsedMs, buffer, start, end, out, changes))
      }
    },
    tick: (index, elapsedMs, changes, stalledAt, short) => this.#tick(index, elapsedMs, changes, stalledAt, short),
    read: (buffer, start, end, out, position, caller) => {
      const before = out.length
      const version = this.#read(buffer, start, end, out, position, caller)
      countWork(1 + ((end - start + out.length - before) >> COPIED_BYTES_SHIFT))
      return version
    },
  }
  readonly #wanted = new WantedVersions(this.registry)
  /** The number of expirations in the latest consecutive ticks that reached their size limit. It is not replicated. */
  #continuedEnds = 0

  apply(
    index: Index,
    elapsedMs: Millis,
    buffer: Uint8Array,
    start: number,
    end: number,
    out: Writer,
    changes: ChangeSink,
    asker?: Asker,
  ): void {
    const rest = this.slicing.apply(index, elapsedMs, buffer, start, end, out, changes, asker)
    if (rest !== undefined) finish(rest)
  }

  #apply(
    index: Index,
    elapsedMs: Millis,
    buffer: Uint8Array,
    start: number,
    end: number,
    out: Writer,
    changes: ChangeSink,
  ): Job | void {
    this.lastIndex = index
    const store = this.store
    store.passTo(elapsedMs)
    const op = this.op
    // Operations are validated before they get a log index (R5). If a malformed operation reaches this point anyway,
    // every replica treats it as a no-op.
    if (op.parse(buffer, start, end) !== undefined || !this.registry.has(op.since)) return
    if (store.sessions.owners.asker !== undefined) this.#wanted.noteOfToken(op, store)
    if (op.onceEnd > op.onceStart) return applyOnce(op, index, buffer, start, end, store, out, changes, this.merges)
    this.#wanted.note(op, buffer, store)
    const result = OPERATIONS[op.kind]!.apply(op, index, buffer, store, out, changes, this.merges)
    if (typeof result === 'object') return result
  }

  /** V3: an operation that cannot pause reads its values before it has any effect, so it can begin again. */
  *#applyWhenLoaded(buffer: Uint8Array, apply: () => Job | void): Job {
    const store = this.store
    const rest = yield* store.keys.values!.job.repeat(decidingValues(this.op, buffer, store), apply)
    if (rest !== undefined) yield* rest
  }

  /** @internal */
  prefetch(what: 'operation' | 'query', buffer: Uint8Array, start: number, count: number): void {
    prefetchKeys(this.store.keys, what, buffer, start, count)
  }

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
    finish(this.#tick(index, elapsedMs, changes, stalledAt, short))
  }

  *#tick(index: Index, elapsedMs: Millis, changes: ChangeSink, stalledAt?: Millis, short?: ShortTrouble): Job {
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

  read(buffer: Uint8Array, start: number, end: number, out: Writer, position?: LogPosition): Index {
    const version = this.#read(buffer, start, end, out, position)
    return typeof version === 'number' ? version : finish(version)
  }

  #read(
    buffer: Uint8Array,
    start: number,
    end: number,
    out: Writer,
    position?: LogPosition,
    caller?: QueryCaller,
  ): Job<Index> | Index {
    return answerQuery(this.store, this.registry, this.bytes, this.lastIndex, buffer, start, end, out, position, caller)
  }

  /**
   * Returns whether the query would show a key that has expired but has not been removed yet. Locks and sessions are
   * not checked: they are listed until a log entry removes them.
   */
  readsExpired(buffer: Uint8Array, start: number, end: number, elapsedMs: Millis): boolean {
    return returnsExpired(this.store, buffer, start, end, elapsedMs)
  }

  /** @internal */
  takeWantedVersion(): string | undefined {
    return this.#wanted.take(this.store)
  }

  /** @internal */
  quotaRefusal(buffer: Uint8Array, start: number, end: number): string | undefined {
    if (!this.store.quotas.isAnyFull || this.op.parse(buffer, start, end) !== undefined) return undefined
    return quotaRefusal(this.store, this.op, buffer)
  }

  /** Produces an error message for 0.1.0 clients, which do not know mergeable values. */
  legacyRejection(buffer: Uint8Array, start: number, end: number): string | undefined {
    return legacyRejectionOf(this.store, this.op, buffer, start, end)
  }
}
