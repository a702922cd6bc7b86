// The state of vKV as a whole (PROTOCOL 7): its version, its size, its hash, and how it is saved and loaded with its history.
import type { BytesPort, Index, Millis, QueueStats, TokenUsage } from '@coppice/protocol'
import type { Journal, JournalUser, MachineSize, StateCapture, StateHashing, StateLoader } from '@coppice/replica'
import { eventViews } from './etcd/events.ts'
import { KvRules } from './kv-rules.ts'
import { Merges } from './native/merges/apply-merge.ts'
import type { Mergeable } from './native/merges/registry.ts'
import { valuesNeededBy } from './needed-values.ts'
import type { CacheLeases } from './store/cache-leases.ts'
import { captureHistory, HistoryImport } from './store/history/portable-history.ts'
import { recordIn, type KeyRecord } from './store/key-record.ts'
import { KeyStore } from './store/key-store.ts'
import { largeValuesOf } from './store/large-values.ts'
import type { Lifetimes } from './store/lifetimes/lifetimes.ts'
import type { SessionTable } from './store/lifetimes/session-table.ts'
import type { MergeTable } from './store/merge-table.ts'
import { queueNames, queuesIn } from './store/queues/read-queues.ts'
import { skipTime } from './store/skip-time.ts'
import {
  ETCD_FORMAT,
  FIRST_FORMAT,
  MERGING_FORMAT,
  QUEUES_FORMAT,
  TableCapture,
  TableLoader,
  type MachineMarks,
} from './table/capture.ts'
import { TableHash } from './table/table-hash.ts'
import type { Table } from './table/table.ts'
import {
  SINCE_ETCD,
  SINCE_GRACE,
  SINCE_JOB_RULES,
  SINCE_LEASE_GRACE,
  SINCE_LIMITED_MARKS,
  SINCE_ENDED_TOKENS,
  SINCE_ORDER_MARKS,
  SINCE_OWN_LIFETIMES,
  SINCE_QUEUES,
  SINCE_RULE_HISTORY,
  SINCE_SHORT_GRACE,
  SINCE_TOKEN_LIMITS,
  SINCE_UNLIMITED_LEASES,
} from './wire/since.ts'

/** Metrics cover this many queues, in the order of their names. */
export const MAX_MEASURED_QUEUES = 1_000

export abstract class KvState extends KvRules {
  protected readonly bytes: BytesPort
  protected store: KeyStore
  protected merges: Merges
  protected lastIndex: Index = 0
  #digest: string
  readonly #historyBytes: number | undefined
  /** The replica's journal. Without one, the store keeps its history in memory. */
  #journal: Journal | undefined
  /** The history within the snapshot that was loaded last, from its first piece until it is in the journal. */
  #import: HistoryImport | undefined

  /**
   * `own` lists custom types and rules for mergeable values, and must be the same on all servers of a group.
   * `historyBytes` is the size of the previous values of keys that are kept; 0 disables the history.
   */
  constructor(bytes: BytesPort, own: readonly Mergeable[] = [], historyBytes?: number) {
    super(bytes, own)
    this.bytes = bytes
    this.#digest = this.versions[0]!
    this.#historyBytes = historyBytes
    this.store = new KeyStore(bytes, 0, historyBytes, undefined)
    this.merges = new Merges(this.store, this.registry, bytes)
  }

  /** @internal */
  readonly journalUser: JournalUser = {
    attach: (journal) => {
      const { history, valueTables } = this.store
      history.attach((this.#journal = journal))
      // A state that has keys or jobs is about to be replaced.
      if (journal.values !== undefined && valueTables.every((table) => table.count === 0))
        for (const table of valueTables) table.storeValuesIn(journal.values)
    },
    viewOf: eventViews(
      () => this.store.etcd.offset,
      () => this.store.history.journal,
    ),
    values: largeValuesOf(
      () => this.store,
      (...operation) => valuesNeededBy(this.store, ...operation),
    ),
    compactedBelow: () => {
      const { compacted, offset } = this.store.etcd
      return compacted > offset ? compacted - offset + 1 : 0
    },
    // A loaded store derives etcd's revision from the last delete. The revision thus exceeds all that clients have seen.
    onRestored: (index) => this.store.keys.setDeletedFloor(index),
    skipTime: (index, ms, elapsedMs) => {
      this.lastIndex = index
      return skipTime(this.store, index, ms, elapsedMs)
    },
    importHistory: (changes) => {
      const history = this.#import
      this.#import = undefined
      return history?.appendTo(this.store.history.journal, changes)
    },
  }

  get digest(): string {
    return this.#digest
  }
  get versions(): readonly string[] {
    return this.registry.versions
  }
  /** @internal */
  isRareVersion(version: string): boolean {
    return this.registry.hasSomeCustom(version)
  }

  use(version: string, index = this.lastIndex): void {
    this.registry.use(version)
    this.#digest = version
    // The switch may write rows, and a capture includes only those up to `lastIndex`.
    this.lastIndex = Math.max(this.lastIndex, index)
    this.#useRules()
    if (this.registry.has(SINCE_GRACE)) {
      this.store.vkv9Grace.disableAt(index)
      this.store.grace.enableAt(index, this.elapsedMs, this.store.locks.table.count > 0)
    } else if (this.registry.has(SINCE_LEASE_GRACE)) this.store.vkv9Grace.enableAt(index, this.elapsedMs)
  }

  /** @internal */
  get keys(): Table {
    return this.store.keys
  }
  /** @internal `handle` is a record of `keys`. `originMs` is the wall-clock time at which the log's time was 0. */
  recordOf(handle: number, originMs?: Millis): KeyRecord {
    return recordIn(this.store, handle, this.bytes, originMs)
  }
  /** @internal */
  get locks(): Table {
    return this.store.locks.table
  }
  /** @internal */
  get lifetimes(): Lifetimes {
    return this.store.lifetimes
  }
  /** @internal */
  get sessions(): SessionTable {
    return this.store.sessions
  }
  /** @internal */
  get caches(): CacheLeases {
    return this.store.caches
  }
  /** @internal */
  get history(): MergeTable {
    return this.store.merges
  }
  /** The log time in ms. */
  get elapsedMs(): Millis {
    return this.store.elapsedMs
  }

  get size(): MachineSize {
    let bytes = 0
    let spareBytes = 0
    for (const table of this.store.tables) {
      bytes += table.usedBytes
      spareBytes += table.spareBytes
    }
    return { bytes: bytes + this.store.history.ownBytes, spareBytes }
  }

  /** The numbers of keys, locks that are held or awaited, sessions, and idempotency keys. */
  get counts(): { readonly keys: number; readonly locks: number; readonly sessions: number; readonly once: number } {
    const { keys, locks, sessions, once } = this.store
    const inUse = locks.table.count - locks.abandoned.count
    return { keys: keys.count, locks: inUse, sessions: sessions.table.count, once: once.table.count }
  }

  /** @internal */
  get limitsInUse(): KeyStore['limitsInUse'] {
    const quotas = this.store.quotas.all.map(({ prefix, used, limit }) => {
      return { name: 'quota', prefix: this.bytes.utf8(prefix, 0, prefix.length), used, limit } as const
    })
    return [...this.store.limitsInUse, ...quotas]
  }

  /** @internal */
  queueNames(prefix: Uint8Array): Uint8Array[] {
    return [...queueNames(this.store.jobs, prefix)]
  }

  /** @internal */
  queuesAt(elapsedMs: Millis): QueueStats[] {
    const { jobs } = this.store
    const now = Math.max(this.store.elapsedMs, Math.floor(elapsedMs))
    const queues: QueueStats[] = []
    for (const { name, limit: _, ...queue } of queuesIn(jobs, now)) {
      queues.push({ ...queue, ...jobs.counters.of(name), name: this.bytes.utf8(name, 0, name.length) })
      if (queues.length === MAX_MEASURED_QUEUES) break
    }
    return queues
  }

  /** @internal */
  heldBy(token: Index): Pick<TokenUsage, 'sessions' | 'idempotencyKeys'> {
    return { sessions: this.store.sessions.counts.of(token), idempotencyKeys: this.store.once.counts.of(token) }
  }

  /**
   * The tables that snapshots and hashes include. The set of tables depends on the state machine version that the group
   * runs, not on this server's release, because members may run different releases.
   */
  get #tables(): readonly Table[] {
    if (this.registry.has(SINCE_QUEUES)) return this.store.tables
    if (this.registry.has(SINCE_ETCD)) return this.store.etcdTables
    return this.registry.merges ? this.store.mergingTables : this.store.firstTables
  }

  get #format(): number {
    if (this.registry.has(SINCE_QUEUES)) return QUEUES_FORMAT
    if (this.registry.has(SINCE_ETCD)) return ETCD_FORMAT
    return this.registry.merges ? MERGING_FORMAT : FIRST_FORMAT
  }

  getState(): StateCapture {
    const { once, elapsedMs } = this.store
    const marks = { lastIndex: this.lastIndex, elapsedMs, onceBytes: once.sizes.total }
    return new TableCapture(this.#tables, marks, this.#format)
  }

  getHistory(): StateCapture {
    return captureHistory(this.store.history.journal)
  }

  addHistory(piece: Uint8Array): void {
    // From vkv/7 on, load the history even if it is disabled, because the snapshot may come from a group whose etcd
    // watches need it.
    if (this.#historyBytes === 0 && !this.registry.has(SINCE_ETCD)) return
    this.#import ??= new HistoryImport(this.store)
    this.#import.add(piece)
  }

  /** @internal */
  limitHistoryGrowth(bytes: number): void {
    this.store.history.limitGrowth(bytes)
  }

  setState(): StateLoader {
    // The old state is dropped immediately, so that two states are never in memory together.
    const store = new KeyStore(this.bytes, this.store.elapsedMs, this.#historyBytes, this.#journal)
    this.#import = undefined
    this.store = store
    this.#useRules()
    store.grace.isEnabled = this.registry.has(SINCE_GRACE)
    store.vkv9Grace.isEnabled = this.registry.has(SINCE_LEASE_GRACE) && !store.grace.isEnabled
    this.merges = new Merges(store, this.registry, this.bytes)
    const loaded = (marks: MachineMarks, lastChange: Index): void => {
      this.lastIndex = marks.lastIndex
      store.elapsedMs = marks.elapsedMs
      store.once.loaded(marks.onceBytes)
      store.sessions.recount()
      store.caches.loaded()
      store.expiries.loaded()
      store.locks.loaded()
      store.etcd.lastChange = lastChange
      store.etcd.readSettings()
      store.quotas.loaded()
      store.grace.loaded()
      store.vkv9Grace.loaded()
      this.#resumeHistory()
    }
    return new TableLoader(this.#tables, loaded, this.#format, {
      table: store.settings,
      run: () => this.#repeatSwitch(),
    })
  }

  /** Releases 0.6.0 to 0.8.0 counted the rows that a switch had written, but left them out of a snapshot directly after it. */
  #repeatSwitch(): void {
    this.store.grace.isEnabled = false
    this.store.vkv9Grace.isEnabled = false
    this.use(this.#digest, this.lastIndex + 1)
  }

  /** Determines how far back the history of a loaded state reaches. */
  #resumeHistory(): void {
    const { history } = this.store
    history.resize()
    history.sideKeys.loaded()
    if (history.keptBytes === 0) this.#import = undefined
    if (this.#import !== undefined) history.beginAfter(this.#import.oldest)
    // The journal has continued from its mark, or it is empty. No key has changed since the last operation.
    else if (history.keptBytes === 0 || this.#journal === undefined || history.oldest > this.lastIndex)
      history.beginAfter(this.lastIndex)
    if (this.#journal !== undefined) return
    for (const steps = this.journalUser.importHistory([]); steps?.next().done === false;);
  }

  hashing(): StateHashing {
    return new TableHash(this.#tables, this.lastIndex, this.bytes)
  }

  hash(): string {
    const hashing = this.hashing()
    while (hashing.next());
    return hashing.value
  }

  #useRules(): void {
    this.store.jobs.isExtended = this.registry.has(SINCE_JOB_RULES)
    this.store.readsOrderMarks = this.registry.has(SINCE_ORDER_MARKS)
    this.store.history.keepsRules = this.registry.has(SINCE_RULE_HISTORY)
    this.store.caches.limitsMarks = this.registry.has(SINCE_LIMITED_MARKS)
    this.store.ttlUnbinds = this.registry.has(SINCE_OWN_LIFETIMES)
    this.store.locks.knowsPlain = this.registry.has(SINCE_SHORT_GRACE)
    this.store.sessions.owners.hasOwnLimits = this.registry.has(SINCE_TOKEN_LIMITS)
    this.store.sessions.owners.separatesEndedTokens = this.registry.has(SINCE_ENDED_TOKENS)
    this.store.limitsLeases = !this.registry.has(SINCE_UNLIMITED_LEASES)
  }
}
