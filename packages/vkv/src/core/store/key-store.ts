// The replicated state of the KV store: the keys, their lifetimes and the auxiliary tables. Plain writes and
// transactions both change keys through this class, so that every write replaces the key's previous lifetime and
// notifies watchers.
import { EMPTY_BYTES, MAX_IDEMPOTENCY_BYTES, MAX_IDEMPOTENCY_KEYS, MAX_SESSIONS } from '@coppice/protocol'
import type { BytesPort, Index, LimitUse, Millis, Writer } from '@coppice/protocol'
import type { ChangeSink, Journal, ValueRef } from '@coppice/replica'
import { ExpiryIndex } from '../table/expiry-index.ts'
import { Table } from '../table/table.ts'
import { CHANGE_DELETE, CHANGE_EXPIRE, CHANGE_PUT } from '../wire/changes.ts'
import { CacheLeases, type LeasedKeys } from './cache-leases.ts'
import { LeaseGrace } from './replay/lease-grace.ts'
import { migrateSideKeys } from './migrations/etcd-migration.ts'
import { EtcdState } from './etcd-state.ts'
import type { Endable } from './expiry.ts'
import { Grace } from './grace.ts'
import { KeyHistory } from './history/key-history.ts'
import type { Keys } from './history/key-state.ts'
import { Searches } from './history/searches.ts'
import { IdempotencyTable } from './lifetimes/idempotency-table.ts'
import { Lifetimes } from './lifetimes/lifetimes.ts'
import { SessionTable } from './lifetimes/session-table.ts'
import { LockTable } from './locks/lock-table.ts'
import { MergeTable } from './merge-table.ts'
import { Dispatcher } from './queues/dispatcher.ts'
import { Jobs } from './queues/jobs.ts'
import { Workers } from './queues/workers.ts'
import { Quotas } from './quotas.ts'
import { Reserve } from './reserve.ts'

/** The searches of the history are freed after this long without a query, in ms. */
const SEARCHES_KEPT_MS = 60_000

export class KeyStore implements Endable, LeasedKeys, Keys {
  readonly bytes: BytesPort
  readonly keys: Table
  readonly locks: LockTable
  readonly expiries: ExpiryIndex
  readonly sessions: SessionTable
  readonly lifetimes: Lifetimes
  readonly once: IdempotencyTable
  readonly caches: CacheLeases
  readonly merges: MergeTable
  readonly jobs = new Jobs()
  readonly dispatcher: Dispatcher
  readonly workers: Workers
  /** The tables whose large values can be in the value files, and that count towards quotas. */
  readonly valueTables: readonly Table[]
  /** The previous values of keys. */
  readonly history: KeyHistory
  /** The table that `etcd`, `quotas`, `grace` and `vkv9Grace` share. */
  readonly settings: Table
  readonly etcd: EtcdState
  readonly quotas: Quotas
  readonly reserve: Reserve
  readonly grace: Grace
  readonly vkv9Grace: LeaseGrace
  /** The tables of the first state machine version, in snapshot order. */
  readonly firstTables: readonly Table[]
  /** `firstTables` plus the tables that vkv/4 added. */
  readonly mergingTables: readonly Table[]
  /** `mergingTables` plus the tables that vkv/7 added. */
  readonly etcdTables: readonly Table[]
  /** All tables, including those that vkv/13 added. */
  readonly tables: readonly Table[]
  /** The log time of the entry being applied. */
  elapsedMs: Millis
  /** Whether a write with a TTL of its own unbinds a key from a sticky session (vkv/10). */
  ttlUnbinds = false
  /** Whether etcd leases count against the limit of sessions (before vkv/11). */
  limitsLeases = true
  /** Whether a JSON condition reads a stored value that has a byte order mark (vkv/13). */
  readsOrderMarks = false
  #searches: Searches | undefined

  /** `historyBytes` is the size of the history, or undefined for the default. `journal` is the replica's, if any. */
  constructor(bytes: BytesPort, elapsedMs: Millis, historyBytes: number | undefined, journal: Journal | undefined) {
    const table = (): Table => new Table()
    this.bytes = bytes
    this.elapsedMs = elapsedMs
    this.keys = table()
    this.valueTables = [this.keys, this.jobs.payloads]
    if (journal?.values !== undefined) for (const each of this.valueTables) each.storeValuesIn(journal.values)
    this.expiries = new ExpiryIndex(table())
    this.dispatcher = new Dispatcher(this.jobs, this.expiries)
    this.workers = new Workers(this.jobs, this.dispatcher)
    this.settings = table()
    this.quotas = new Quotas(this.settings, this.valueTables, (of, handle) =>
      of === this.keys ? 0 : this.jobs.errorBytesOf(of.keyOf(handle)),
    )
    this.grace = new Grace(this.settings, this.expiries)
    this.sessions = new SessionTable(table(), table(), this.grace, (id) => this.etcd.leaseOf(id) !== 0n)
    const { owners } = this.sessions
    this.locks = new LockTable(table(), table(), this.grace, (session) => this.sessions.has(session), owners)
    this.lifetimes = new Lifetimes(table(), this.expiries, this.sessions)
    this.once = new IdempotencyTable(table(), this.expiries, owners, bytes)
    this.caches = new CacheLeases(this.expiries, owners, this)
    this.merges = new MergeTable(bytes)
    this.etcd = new EtcdState(this.settings, this.keys, this.lifetimes)
    this.vkv9Grace = new LeaseGrace(this.settings, this.etcd, this.sessions)
    this.history = new KeyHistory(this, historyBytes, journal)
    const { keys, locks, expiries, sessions, lifetimes, once, caches } = this
    const ending = [expiries.table, sessions.table, sessions.bound, lifetimes.table, once.table]
    this.firstTables = [keys, locks.table, locks.waiting, ...ending, ...caches.tables]
    this.mergingTables = [...this.firstTables, this.merges.types, this.merges.past]
    this.etcdTables = [...this.mergingTables, ...this.etcd.tables]
    this.tables = [...this.etcdTables, this.jobs.rows.table, this.jobs.payloads]
    this.reserve = new Reserve(
      {
        idempotencyKeys: [once.table],
        caches: [caches.holders, caches.interests, caches.held],
        workers: [sessions.table],
        lockValues: [locks.table],
      },
      this.tables,
    )
  }

  /** The searches of the history that queries have begun. */
  get searches(): Searches {
    if (this.#searches?.usesOutlines !== this.history.journal.usesOutlines)
      this.#searches = new Searches(this, this.history)
    return this.#searches
  }

  /** The sessions that count against their limit. */
  get limitedSessions(): number {
    return this.sessions.table.count - (this.limitsLeases ? 0 : this.etcd.leaseCount)
  }

  get limitsInUse(): LimitUse[] {
    const hasLeases = this.limitsLeases && this.etcd.leaseCount > 0
    const { owners, counts } = this.sessions
    return [
      {
        name: hasLeases ? 'sessionsAndLeases' : 'sessions',
        ...owners.useOf(counts, MAX_SESSIONS, this.limitedSessions),
      },
      { name: 'lockWaiters', ...this.locks.waiters },
      { name: 'idempotencyKeys', ...owners.useOf(this.once.counts, MAX_IDEMPOTENCY_KEYS) },
      { name: 'idempotencyBytes', ...owners.useOf(this.once.sizes, MAX_IDEMPOTENCY_BYTES) },
    ]
  }

  migrate(index: Index, changes: ChangeSink): void {
    migrateSideKeys(this, index, changes)
  }

  /** Advances the log time for the next entry and returns it. The log time never decreases. */
  passTo(elapsedMs: Millis): Millis {
    if (this.#searches !== undefined && elapsedMs > this.#searches.askedAt + SEARCHES_KEPT_MS)
      this.#searches = undefined
    return (this.elapsedMs = Math.max(this.elapsedMs, Math.floor(elapsedMs)))
  }

  /**
   * Writes a key. `handle` is the latest result of `find` for this key. `ttlMs` and `session` (0 for none) replace the
   * key's previous TTL and session, except that a write that names neither keeps a sticky session.
   */
  put(
    handle: number,
    index: Index,
    b: Uint8Array,
    keyStart: number,
    keyEnd: number,
    valueStart: number,
    valueEnd: number,
    ttlMs: Millis,
    session: Index,
    changes: ChangeSink,
  ): void {
    if (session === 0 && handle !== 0 && this.lifetimes.table.count > 0 && !(ttlMs > 0 && this.ttlUnbinds)) {
      const bound = this.lifetimes.sessionOf(b, keyStart, keyEnd)
      if (this.sessions.isSticky(bound)) session = bound
    }
    this.history.record(index, CHANGE_PUT, handle, b, keyStart, keyEnd, b, valueStart, valueEnd, session !== 0, changes)
    this.etcd.beforePut(handle, index, b, keyStart, keyEnd)
    this.keys.put(handle, index, b, keyStart, keyEnd, b, valueStart, valueEnd, this.#stored(b, valueStart, valueEnd))
    if (ttlMs !== 0 || session !== 0 || this.lifetimes.table.count > 0) {
      this.lifetimes.set(index, this.elapsedMs, ttlMs, session, b, keyStart, keyEnd)
    }
    this.history.afterPut(b, keyStart, keyEnd)
  }

  /** Writes a mergeable key, which has neither a TTL nor a session. */
  putMerged(
    index: Index,
    b: Uint8Array,
    keyStart: number,
    keyEnd: number,
    value: Uint8Array,
    changes: ChangeSink,
  ): void {
    const handle = this.keys.find(b, keyStart, keyEnd)
    this.history.record(index, CHANGE_PUT, handle, b, keyStart, keyEnd, value, 0, value.length, false, changes)
    this.etcd.beforePut(handle, index, b, keyStart, keyEnd)
    this.keys.put(handle, index, b, keyStart, keyEnd, value, 0, value.length, this.#stored(value, 0, value.length))
    this.history.afterPut(b, keyStart, keyEnd)
  }

  /** Adds the value of the newest change to the value files, if it belongs there. */
  #stored(value: Uint8Array, start: number, end: number): ValueRef | undefined {
    const stored = this.keys.store(value, start, end)
    if (stored !== undefined) this.history.journal.endChangeWith(stored)
    return stored
  }

  /** Deletes an existing key. `handle` must not be 0. */
  remove(handle: number, index: Index, b: Uint8Array, keyStart: number, keyEnd: number, changes: ChangeSink): void {
    this.history.record(index, CHANGE_DELETE, handle, b, keyStart, keyEnd, b, keyEnd, keyEnd, false, changes)
    this.keys.remove(handle, index)
    this.etcd.afterRemove(index, b, keyStart, keyEnd)
    if (this.lifetimes.table.count > 0) this.lifetimes.remove(index, b, keyStart, keyEnd)
    if (this.merges.types.count > 0) this.merges.remove(index, b, keyStart, keyEnd)
  }

  /** Deletes a key that has expired. */
  expire(index: Index, key: Uint8Array, start: number, end: number, changes: ChangeSink): number {
    const handle = this.keys.find(key, start, end)
    if (handle !== 0)
      this.history.record(index, CHANGE_EXPIRE, handle, key, start, end, EMPTY_BYTES, 0, 0, false, changes)
    this.lifetimes.remove(index, key, start, end)
    if (handle === 0) return 0
    const valueBytes = this.keys.valueLengthOf(handle)
    this.keys.remove(handle, index)
    this.etcd.afterRemove(index, key, start, end)
    return valueBytes
  }

  /** Encodes the reply to a get of the key with this handle. */
  writeFound(handle: number, out: Writer): void {
    out.u8(handle === 0 ? 0 : 1)
    if (handle === 0) return
    out.u53(this.keys.versionOf(handle))
    this.keys.writeValue(handle, out)
  }

  answer(b: Uint8Array, start: number, end: number, out: Writer): void {
    this.writeFound(this.keys.find(b, start, end), out)
  }

  valueBytes(b: Uint8Array, start: number, end: number): number {
    const handle = this.keys.find(b, start, end)
    return handle === 0 ? 0 : this.keys.valueLengthOf(handle)
  }

  restMs(b: Uint8Array, start: number, end: number, now: Millis): number {
    return this.lifetimes.restMs(b, start, end, now)
  }
}
