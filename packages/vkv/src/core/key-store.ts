// Everything of the store that is replicated: the keys with their lifetimes, and what stands beside
// them. Keys are written here, by plain writes and by transactions alike, so that each write ends
// what the key had before and is told to those who watch.
import { EMPTY_BYTES, ETCD_HISTORY_BYTES, HISTORY_BYTES, MIN_ETCD_HISTORY_BYTES } from '@coppice/protocol'
import type { BytesPort, Index, Millis, Writer } from '@coppice/protocol'
import type { ChangeSink } from '@coppice/replica'
import { CacheLeases, type LeasedKeys } from './cache-leases.js'
import type { Endable } from './endings.js'
import { migrateSideKeys } from './etcd/migration.js'
import { EtcdState } from './etcd/state.js'
import { IdempotencyTable } from './lifetimes/idempotency-table.js'
import { Lifetimes } from './lifetimes/lifetimes.js'
import { SessionTable } from './lifetimes/session-table.js'
import { LockTable } from './locks/lock-table.js'
import { MergeTable } from './merges/merge-table.js'
import { HistoryIndex } from './past/history-index.js'
import type { Keys } from './past/key-state.js'
import { UndoLog } from './past/undo-log.js'
import { ExpiryIndex } from './table/expiry-index.js'
import { Table } from './table/table.js'
import { CHANGE_DELETE, CHANGE_EXPIRE, CHANGE_PUT, STREAM_KEYS } from './wire/changes.js'

export class KeyStore implements Endable, LeasedKeys, Keys {
  readonly keys: Table
  readonly locks: LockTable
  readonly agenda: ExpiryIndex
  readonly sessions: SessionTable
  readonly lifetimes: Lifetimes
  readonly once: IdempotencyTable
  readonly caches: CacheLeases
  readonly merges: MergeTable
  /** What keys were before. */
  readonly undo: UndoLog
  readonly history: HistoryIndex
  readonly etcd: EtcdState
  /** All tables of the first version, in the order in which they are captured. */
  readonly firstTables: readonly Table[]
  /** The same with those of vkv/4. */
  readonly mergingTables: readonly Table[]
  /** All tables, including those that vkv/7 added. */
  readonly tables: readonly Table[]
  /** The log's time at the entry that is applied. */
  elapsedMs: Millis
  readonly #historyBytes: number | undefined

  /** `historyBytes`: the memory for the history, or undefined for the default. */
  constructor(bytes: BytesPort, elapsedMs: Millis, historyBytes: number | undefined) {
    const table = (): Table => new Table()
    this.elapsedMs = elapsedMs
    this.keys = table()
    this.agenda = new ExpiryIndex(table())
    this.sessions = new SessionTable(table(), table(), this.agenda)
    this.locks = new LockTable(table(), table(), this.agenda, (session) => this.sessions.has(session))
    this.lifetimes = new Lifetimes(table(), this.agenda, this.sessions)
    this.once = new IdempotencyTable(table(), this.agenda, bytes)
    this.caches = new CacheLeases(this.agenda, this.sessions.owners, this)
    this.merges = new MergeTable(bytes)
    this.#historyBytes = historyBytes
    this.undo = new UndoLog(historyBytes ?? HISTORY_BYTES)
    this.history = new HistoryIndex(this.undo)
    this.etcd = new EtcdState(this.keys, this.lifetimes)
    const { keys, locks, agenda, sessions, lifetimes, once, caches } = this
    const ending = [agenda.table, sessions.table, sessions.bound, lifetimes.table, once.table]
    this.firstTables = [keys, locks.table, locks.waiting, ...ending, ...caches.tables]
    this.mergingTables = [...this.firstTables, this.merges.types, this.merges.past]
    this.tables = [...this.mergingTables, ...this.etcd.tables]
  }

  /** The etcd API serves its watches from the history, so a group that uses it has a larger default and a minimum. */
  resizeHistory(): void {
    if (this.etcd.enabled) this.undo.growTo((this.#historyBytes ?? ETCD_HISTORY_BYTES) || MIN_ETCD_HISTORY_BYTES)
  }

  migrate(index: Index, changes: ChangeSink): void {
    migrateSideKeys(this, index, changes)
  }

  /** The next entry is applied: answers the log's time at it, which never goes back. */
  passTo(elapsedMs: Millis): Millis {
    return (this.elapsedMs = Math.max(this.elapsedMs, Math.floor(elapsedMs)))
  }

  /**
   * Writes a key. `handle`: what `find` of this key answered last. `ttlMs`, `session`: 0: none;
   * what the key had of them before is over.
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
    this.undo.note(index, this.elapsedMs, handle, this, b, keyStart, keyEnd)
    this.etcd.beforePut(handle, index, b, keyStart, keyEnd)
    this.keys.put(handle, index, b, keyStart, keyEnd, b, valueStart, valueEnd)
    if (ttlMs !== 0 || session !== 0 || this.lifetimes.table.count > 0) {
      this.lifetimes.set(index, this.elapsedMs, ttlMs, session, b, keyStart, keyEnd)
    }
    changes.change(STREAM_KEYS, CHANGE_PUT, b, keyStart, keyEnd, b, valueStart, valueEnd)
  }

  /** Writes a mergeable key. It has neither a ttl nor a session. */
  putMerged(
    index: Index,
    b: Uint8Array,
    keyStart: number,
    keyEnd: number,
    value: Uint8Array,
    changes: ChangeSink,
  ): void {
    const handle = this.keys.find(b, keyStart, keyEnd)
    this.undo.note(index, this.elapsedMs, handle, this, b, keyStart, keyEnd)
    this.etcd.beforePut(handle, index, b, keyStart, keyEnd)
    this.keys.put(handle, index, b, keyStart, keyEnd, value, 0, value.length)
    changes.change(STREAM_KEYS, CHANGE_PUT, b, keyStart, keyEnd, value, 0, value.length)
  }

  /** Deletes a key that is there: `handle` is not 0. */
  remove(handle: number, index: Index, b: Uint8Array, keyStart: number, keyEnd: number, changes: ChangeSink): void {
    this.undo.note(index, this.elapsedMs, handle, this, b, keyStart, keyEnd)
    this.keys.remove(handle, index)
    this.etcd.afterRemove(index, b, keyStart, keyEnd)
    if (this.lifetimes.table.count > 0) this.lifetimes.remove(index, b, keyStart, keyEnd)
    if (this.merges.types.count > 0) this.merges.remove(index, b, keyStart, keyEnd)
    changes.change(STREAM_KEYS, CHANGE_DELETE, b, keyStart, keyEnd, b, keyEnd, keyEnd)
  }

  /** The key ends by itself. */
  expire(index: Index, key: Uint8Array, start: number, end: number, changes: ChangeSink): void {
    const handle = this.keys.find(key, start, end)
    if (handle !== 0) this.undo.note(index, this.elapsedMs, handle, this, key, start, end)
    this.lifetimes.remove(index, key, start, end)
    if (handle === 0) return
    this.keys.remove(handle, index)
    this.etcd.afterRemove(index, key, start, end)
    changes.change(STREAM_KEYS, CHANGE_EXPIRE, key, start, end, EMPTY_BYTES, 0, 0)
  }

  /** Writes what a get of the key answers whose handle this is. */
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
