// vKV, the versioned key-value store, as a replicated state machine (PROTOCOL 9, Grove §6). It maps each key to a value
// and a version, and also holds locks. A version is the index of the log entry that wrote the value, and is part of the
// state.
import type { BytesPort, Index, Millis, ShortTrouble, Writer } from '@coppice/protocol'
import { finish, ValueNotLoaded } from '@coppice/replica'
import type {
  Allowed,
  Asker,
  ChangeSink,
  Journal,
  JournalUser,
  LogPosition,
  MachineSize,
  NotAllowed,
  QueryCaller,
  RepeatRules,
  Slicing,
  StateCapture,
  StateHashing,
  StateLoader,
  StateMachine,
  Job,
} from '@coppice/replica'
import { watchDenial } from './access/query-denial.js'
import { applyOnce } from './apply-once.js'
import { eventViews } from './etcd/events.js'
import { FormerMethods } from './native/compat/former-methods.js'
import { legacyRejectionOf } from './native/compat/legacy-rejection.js'
import { Merges } from './native/merges/apply-merge.js'
import { MergeRegistry, type Mergeable } from './native/merges/registry.js'
import { decidingValues } from './native/needed-values.js'
import { prefetchKeys } from './native/prefetch.js'
import { Repeats } from './native/repeats.js'
import { valuesNeededBy } from './needed-values.js'
import { denialOfOperation, NAMES, OPERATIONS } from './operation-table.js'
import { answerQuery, denialOfQuery, problemOfQuery } from './queries.js'
import type { CacheLeases } from './store/cache-leases.js'
import { BYTES_PER_TICK, endDue, ENDS_PER_TICK } from './store/expiry.js'
import { captureHistory, HistoryImport } from './store/history/portable-history.js'
import { KeyStore } from './store/key-store.js'
import { largeValuesOf } from './store/large-values.js'
import type { Lifetimes } from './store/lifetimes/lifetimes.js'
import { returnsExpired } from './store/lifetimes/returns-expired.js'
import type { SessionTable } from './store/lifetimes/session-table.js'
import type { MergeTable } from './store/merge-table.js'
import {
  ETCD_FORMAT,
  FIRST_FORMAT,
  MERGING_FORMAT,
  TableCapture,
  TableLoader,
  type MachineMarks,
} from './table/capture.js'
import { TableHash } from './table/table-hash.js'
import type { Table } from './table/table.js'
import { COPIED_BYTES_SHIFT, countWork, workDone } from './table/work.js'
import { WantedVersions } from './wanted-versions.js'
import { OP_ETCD_KEEP_ALIVE } from './wire/etcd/requests.js'
import { OP_ONCE } from './wire/idempotency.js'
import { OP_MERGE } from './wire/merge-operations.js'
import { ParsedOperation } from './wire/operations.js'
import { OP_OPEN_STICKY_SESSION } from './wire/session-operations.js'
import {
  SINCE_ETCD,
  SINCE_FIRST,
  SINCE_FORGOTTEN_LOCKS,
  SINCE_GRACE,
  SINCE_LEASE_GRACE,
  SINCE_OWN_LIFETIMES,
  SINCE_SHORT_GRACE,
  SINCE_SMALL_TICKS,
  SINCE_UNLIMITED_LEASES,
  SINCE_USERS,
} from './wire/since.js'

/** @internal The KV store as a state machine: keys with values and versions, and locks. */
export class KvMachine extends FormerMethods implements StateMachine {
  /** The names of operations and queries in metrics. */
  readonly names = NAMES
  /** @internal */
  readonly repeats: RepeatRules
  /** @internal */
  readonly slicing: Slicing = {
    work: workDone,
    apply: (index, elapsedMs, buffer, start, end, out, changes, asker) => {
      countWork(1 + ((end - start) >> COPIED_BYTES_SHIFT))
      this.#store.sessions.owners.asker = asker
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
  #digest: string
  readonly #bytes: BytesPort
  readonly #registry: MergeRegistry
  readonly #op = new ParsedOperation()
  #store: KeyStore
  #merges: Merges
  readonly #historyBytes: number | undefined
  /** The replica's journal. Without one, the store keeps its history in memory. */
  #journal: Journal | undefined
  /** The history within the snapshot that was loaded last, from its first piece until it is in the journal. */
  #import: HistoryImport | undefined
  #lastIndex: Index = 0
  readonly #wanted: WantedVersions
  /** The number of expirations in the latest consecutive ticks that reached their size limit. It is not replicated. */
  #continuedEnds = 0

  /**
   * `own` lists custom types and rules for mergeable values, and must be the same on all servers of a group.
   * `historyBytes` is the size of the previous values of keys that are kept; 0 disables the history.
   */
  constructor(bytes: BytesPort, own: readonly Mergeable[] = [], historyBytes?: number) {
    super()
    this.#bytes = bytes
    this.#registry = new MergeRegistry(own, bytes)
    this.#wanted = new WantedVersions(this.#registry)
    this.#digest = this.versions[0]!
    this.repeats = new Repeats(bytes, { caches: () => this.#store.caches, lastIndex: () => this.#lastIndex })
    this.#historyBytes = historyBytes
    this.#store = new KeyStore(bytes, 0, historyBytes, undefined)
    this.#merges = new Merges(this.#store, this.#registry, bytes)
  }

  /** @internal */
  readonly journalUser: JournalUser = {
    attach: (journal) => {
      const { history, keys } = this.#store
      history.attach((this.#journal = journal))
      // A state that has keys is about to be replaced.
      if (journal.values !== undefined && keys.count === 0) keys.storeValuesIn(journal.values)
    },
    viewOf: eventViews(
      () => this.#store.etcd.offset,
      () => this.#store.history.journal,
    ),
    values: largeValuesOf(
      () => this.#store,
      (...operation) => valuesNeededBy(this.#store, ...operation),
    ),
    compactedBelow: () => {
      const { compacted, offset } = this.#store.etcd
      return compacted > offset ? compacted - offset + 1 : 0
    },
    // A loaded store derives etcd's revision from the last delete. The revision thus exceeds all that clients have seen.
    onRestored: (index) => this.#store.keys.setDeletedFloor(index),
    importHistory: (changes) => {
      const history = this.#import
      this.#import = undefined
      return history?.appendTo(this.#store.history.journal, changes)
    },
  }

  get digest(): string {
    return this.#digest
  }
  get versions(): readonly string[] {
    return this.#registry.versions
  }

  use(version: string, index = this.#lastIndex): void {
    this.#registry.use(version)
    this.#digest = version
    this.#store.ttlUnbinds = this.#registry.has(SINCE_OWN_LIFETIMES)
    this.#store.locks.knowsPlain = this.#registry.has(SINCE_SHORT_GRACE)
    this.#store.limitsLeases = !this.#registry.has(SINCE_UNLIMITED_LEASES)
    if (this.#registry.has(SINCE_GRACE)) {
      this.#store.vkv9Grace.disableAt(index)
      this.#store.grace.enableAt(index, this.elapsedMs, this.#store.locks.table.count > 0)
    } else if (this.#registry.has(SINCE_LEASE_GRACE)) this.#store.vkv9Grace.enableAt(index, this.elapsedMs)
  }

  /** @internal */
  get keys(): Table {
    return this.#store.keys
  }
  /** @internal */
  get locks(): Table {
    return this.#store.locks.table
  }
  /** @internal */
  get lifetimes(): Lifetimes {
    return this.#store.lifetimes
  }
  /** @internal */
  get sessions(): SessionTable {
    return this.#store.sessions
  }
  /** @internal */
  get caches(): CacheLeases {
    return this.#store.caches
  }
  /** @internal */
  get history(): MergeTable {
    return this.#store.merges
  }
  /** The log time in ms. */
  get elapsedMs(): Millis {
    return this.#store.elapsedMs
  }

  get size(): MachineSize {
    let bytes = 0
    let spareBytes = 0
    for (const table of this.#store.tables) {
      bytes += table.usedBytes
      spareBytes += table.spareBytes
    }
    return { bytes: bytes + this.#store.history.ownBytes, spareBytes }
  }

  /** The numbers of keys, locks that are held or awaited, sessions, and idempotency keys. */
  get counts(): { readonly keys: number; readonly locks: number; readonly sessions: number; readonly once: number } {
    const { keys, locks, sessions, once } = this.#store
    const inUse = locks.table.count - locks.abandoned.count
    return { keys: keys.count, locks: inUse, sessions: sessions.table.count, once: once.table.count }
  }

  /** @internal */
  get limitsInUse(): KeyStore['limitsInUse'] {
    return this.#store.limitsInUse
  }

  validateOperation(buffer: Uint8Array, start: number, end: number): string | undefined {
    const problem = this.#op.parse(buffer, start, end)
    if (problem !== undefined) return problem
    if (this.#op.kind === OP_MERGE) return this.#registry.problemOf(this.#op.merge, buffer)
    const { kind, since } = this.#op
    return since === SINCE_FIRST ? undefined : this.#registry.problemSince(since, NAMES.operations[kind]!)
  }

  needsNewer(buffer: Uint8Array, start: number, end: number): boolean {
    if (this.#op.parse(buffer, start, end) !== undefined) return false
    const { kind, since } = this.#op
    return !this.#registry.has(since) || (kind === OP_MERGE && this.#registry.needsNewer(this.#op.merge, buffer))
  }

  versionsFor(buffer: Uint8Array, start: number, end: number): readonly string[] {
    this.#op.parse(buffer, start, end)
    const { kind, since } = this.#op
    if (kind === OP_MERGE) return this.#registry.versionsForMerge(this.#op.merge, buffer)
    const wanted = kind === OP_OPEN_STICKY_SESSION ? [since, SINCE_OWN_LIFETIMES, SINCE_SHORT_GRACE] : [since]
    return wanted.map((each) => this.#registry.versionWith(each))
  }

  /** @internal */
  takeWantedVersion(): string | undefined {
    return this.#wanted.take(this.#store)
  }

  allowedWhenFull(buffer: Uint8Array, start: number, end: number): boolean {
    const op = this.#op
    return op.parse(buffer, start, end) === undefined && OPERATIONS[op.kind]!.allowedWhenFull?.(op, buffer) === true
  }

  /** Produces an error message for 0.1.0 clients, which do not know mergeable values. */
  legacyRejection(buffer: Uint8Array, start: number, end: number): string | undefined {
    return legacyRejectionOf(this.#store, this.#op, buffer, start, end)
  }

  readsTime(buffer: Uint8Array, start: number): boolean {
    return buffer[start] === OP_ONCE || OPERATIONS[buffer[start]!]?.readsTime?.(buffer, start) === true
  }

  /** @internal */
  isRenewal(buffer: Uint8Array, start: number, end: number): boolean {
    return start < end && OPERATIONS[buffer[start]!]?.isRenewal === true
  }

  /** @internal An etcd client may renew at the last moment, which only its gateway can tell. */
  mayDelay(buffer: Uint8Array, start: number, end: number): boolean {
    return OPERATIONS[buffer[start]!]?.isRenewal === true && start < end && buffer[start] !== OP_ETCD_KEEP_ALIVE
  }

  validateQuery(buffer: Uint8Array, start: number, end: number): string | undefined {
    return problemOfQuery(buffer, start, end)
  }

  denialOf(
    what: 'operation' | 'query',
    buffer: Uint8Array,
    start: number,
    end: number,
    allowed: Allowed,
  ): NotAllowed | undefined {
    if (what === 'operation') return denialOfOperation(this.#op, buffer, start, end, allowed)
    return denialOfQuery(buffer, start, end, allowed)
  }

  denialOfWatch(
    stream: number,
    exact: boolean,
    topic: Uint8Array,
    allowed: Allowed,
    view?: Uint8Array,
  ): NotAllowed | undefined {
    return watchDenial(stream, exact, topic, allowed, view)
  }

  /** @internal */
  versionWithUsers(): string {
    return this.#registry.versionWith(SINCE_USERS)
  }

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
    this.#lastIndex = index
    const store = this.#store
    store.passTo(elapsedMs)
    const op = this.#op
    // Operations are validated before they get a log index (R5). If a malformed operation reaches this point anyway,
    // every replica treats it as a no-op.
    if (op.parse(buffer, start, end) !== undefined || !this.#registry.has(op.since)) return
    if (op.onceEnd > op.onceStart) return applyOnce(op, index, buffer, start, end, store, out, changes, this.#merges)
    this.#wanted.note(op, buffer, store)
    const result = OPERATIONS[op.kind]!.apply(op, index, buffer, store, out, changes, this.#merges)
    if (typeof result === 'object') return result
  }

  /** V3: an operation that cannot pause reads its values before it has any effect, so it can begin again. */
  *#applyWhenLoaded(buffer: Uint8Array, apply: () => Job | void): Job {
    const store = this.#store
    const rest = yield* store.keys.values!.job.repeat(decidingValues(this.#op, buffer, store), apply)
    if (rest !== undefined) yield* rest
  }

  /** @internal */
  prefetch(what: 'operation' | 'query', buffer: Uint8Array, start: number, count: number): void {
    prefetchKeys(this.#store.keys, what, buffer, start, count)
  }

  get dueAt(): Millis {
    return this.#mustForgetLocks ? 0 : Math.min(this.#store.expiries.dueAt, this.#store.vkv9Grace.dueAt)
  }

  /** @internal */
  get detectsOutagesFrom(): Millis {
    return this.#store.vkv9Grace.nearAt
  }

  /** @internal */
  get holders(): number | undefined {
    const { grace, locks, sessions } = this.#store
    return grace.isEnabled ? sessions.table.count + locks.table.count - locks.abandoned.count : undefined
  }

  /** @internal */
  get postponedHolders(): number {
    return this.#store.grace.postponed
  }

  /** @internal */
  get knowsShortTrouble(): boolean {
    return this.#registry.has(SINCE_SHORT_GRACE)
  }

  /** @internal Large values thus expire at the same rate as small ones. */
  get continuesTick(): boolean {
    return this.#continuedEnds > 0
  }

  get #mustForgetLocks(): boolean {
    return this.#store.locks.abandoned.areTooMany && this.#registry.has(SINCE_FORGOTTEN_LOCKS)
  }

  tick(index: Index, elapsedMs: Millis, changes: ChangeSink, stalledAt?: Millis, short?: ShortTrouble): void {
    finish(this.#tick(index, elapsedMs, changes, stalledAt, short))
  }

  *#tick(index: Index, elapsedMs: Millis, changes: ChangeSink, stalledAt?: Millis, short?: ShortTrouble): Job {
    this.#lastIndex = index
    const store = this.#store
    const now = store.passTo(elapsedMs)
    store.locks.at(index, now, changes)
    if (stalledAt !== undefined) store.grace.onTrouble(index, now, stalledAt, short)
    yield* store.vkv9Grace.tick(index, now)
    const maxBytes = this.#registry.has(SINCE_SMALL_TICKS) ? BYTES_PER_TICK : Infinity
    const ends = yield* endDue(store, index, now, changes, maxBytes)
    this.#continuedEnds = ends > 0 && this.#continuedEnds + ends < ENDS_PER_TICK ? this.#continuedEnds + ends : 0
    if (this.#mustForgetLocks) yield* store.locks.abandoned.forgetOldest(index)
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
    return answerQuery(
      this.#store,
      this.#registry,
      this.#bytes,
      this.#lastIndex,
      buffer,
      start,
      end,
      out,
      position,
      caller,
    )
  }

  /**
   * Returns whether the query would show a key that has expired but has not been removed yet. Locks and sessions are
   * not checked: they are listed until a log entry removes them.
   */
  readsExpired(buffer: Uint8Array, start: number, end: number, elapsedMs: Millis): boolean {
    return returnsExpired(this.#store, buffer, start, end, elapsedMs)
  }

  /**
   * The tables that snapshots and hashes include. The set of tables depends on the state machine version that the group
   * runs, not on this server's release, because members may run different releases.
   */
  get #tables(): readonly Table[] {
    if (this.#registry.has(SINCE_ETCD)) return this.#store.tables
    return this.#registry.merges ? this.#store.mergingTables : this.#store.firstTables
  }

  get #format(): number {
    if (this.#registry.has(SINCE_ETCD)) return ETCD_FORMAT
    return this.#registry.merges ? MERGING_FORMAT : FIRST_FORMAT
  }

  getState(): StateCapture {
    const { once, elapsedMs } = this.#store
    const marks = { lastIndex: this.#lastIndex, elapsedMs, onceBytes: once.bytes }
    return new TableCapture(this.#tables, marks, this.#format)
  }

  getHistory(): StateCapture {
    return captureHistory(this.#store.history.journal)
  }

  addHistory(piece: Uint8Array): void {
    // From vkv/7 on, load the history even if it is disabled, because the snapshot may come from a group whose etcd
    // watches need it.
    if (this.#historyBytes === 0 && !this.#registry.has(SINCE_ETCD)) return
    this.#import ??= new HistoryImport(this.#store)
    this.#import.add(piece)
  }

  /** @internal */
  limitHistoryGrowth(bytes: number): void {
    this.#store.history.limitGrowth(bytes)
  }

  setState(): StateLoader {
    // The old state is dropped immediately, so that two states are never in memory together.
    const store = new KeyStore(this.#bytes, this.#store.elapsedMs, this.#historyBytes, this.#journal)
    this.#import = undefined
    this.#store = store
    store.ttlUnbinds = this.#registry.has(SINCE_OWN_LIFETIMES)
    store.locks.knowsPlain = this.#registry.has(SINCE_SHORT_GRACE)
    store.limitsLeases = !this.#registry.has(SINCE_UNLIMITED_LEASES)
    store.grace.isEnabled = this.#registry.has(SINCE_GRACE)
    store.vkv9Grace.isEnabled = this.#registry.has(SINCE_LEASE_GRACE) && !store.grace.isEnabled
    this.#merges = new Merges(store, this.#registry, this.#bytes)
    const loaded = (marks: MachineMarks, lastChange: Index): void => {
      this.#lastIndex = marks.lastIndex
      store.elapsedMs = marks.elapsedMs
      store.once.bytes = marks.onceBytes
      store.expiries.loaded()
      store.locks.loaded()
      store.etcd.lastChange = lastChange
      store.etcd.readSettings()
      store.grace.loaded()
      store.vkv9Grace.loaded()
      this.#resumeHistory()
    }
    return new TableLoader(this.#tables, loaded, this.#format)
  }

  /** Determines how far back the history of a loaded state reaches. */
  #resumeHistory(): void {
    const { history } = this.#store
    history.resize()
    history.sideKeys.loaded()
    if (history.keptBytes === 0) this.#import = undefined
    if (this.#import !== undefined) history.beginAfter(this.#import.oldest)
    // The journal has continued from its mark, or it is empty. No key has changed since the last operation.
    else if (history.keptBytes === 0 || this.#journal === undefined || history.oldest > this.#lastIndex)
      history.beginAfter(this.#lastIndex)
    if (this.#journal !== undefined) return
    for (const steps = this.journalUser.importHistory([]); steps?.next().done === false;);
  }

  hashing(): StateHashing {
    return new TableHash(this.#tables, this.#lastIndex, this.#bytes)
  }

  hash(): string {
    const hashing = this.hashing()
    while (hashing.next());
    return hashing.value
  }
}
