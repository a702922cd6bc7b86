// Rebuilds the state from a store: its snapshot, and then the records of its log in order (PROTOCOL 0, 7). Inconsistent
// data is rejected, never repaired by guessing.
import { assert, epochAt, openRecord } from '@coppice/protocol'
import type { BytesPort, Lineage, Millis, RecordHeader } from '@coppice/protocol'
import { TokenTable } from '../state/tokens/token-table.ts'
import type { ReplicaOptions } from '../options.ts'
import type { Rebuilt, SnapshotHeader } from '../stored.ts'
import { Journal } from '../journal/journal.ts'
import { Log } from './log/log.ts'
import { Applier } from '../state/apply.ts'
import { ClerkTable } from '../state/exactly-once.ts'
import type { Job } from '../state/slicing.ts'
import type { StateMachine } from '../state/state-machine.ts'
import { scanRecord } from '../state/supervision.ts'
import { Versions } from '../state/versions.ts'
import { valueStoreFor } from './snapshot/chunk-packer.ts'
import { SnapshotLoader } from './snapshot/snapshot-loader.ts'

/** The replica options that affect the state. */
export type StateOptions = Pick<
  ReplicaOptions,
  'minLogBytesKept' | 'changeLogBytes' | 'newestLogFormat' | 'holdVersion' | 'journalStart' | 'values'
> & { readonly seed?: number }

/** A record of the log, with the job that applies the rest of it. */
export interface UnappliedRecord {
  readonly header: RecordHeader
  readonly bytes: Uint8Array
  readonly job: Job
}

/**
 * Rebuilds a state from a store. Pass the snapshot's chunks and then the log's records. If the log has no records, call
 * `begin` instead.
 */
export class StoredState {
  readonly machine: StateMachine
  readonly table: ClerkTable
  readonly tokens: TokenTable
  readonly changes: Journal
  readonly versions: Versions
  readonly applier: Applier
  readonly log: Log
  /** The addresses between the snapshot's values and the log's, which only a partly fetched snapshot can name. */
  readonly unfinishedValues = { from: 0, to: 0 }
  /** V3: the records from the first that needs a damaged value on. The core applies them once it can ask its peers. */
  readonly unapplied: UnappliedRecord[] = []
  readonly #lineage: Lineage
  readonly #bytes: BytesPort
  #snapshot: { header: SnapshotHeader; loader: SnapshotLoader; next: number } | undefined
  /** Set if the snapshot's state is already loaded, so that its chunks are not needed. */
  readonly #rebuilt: Rebuilt | undefined
  readonly #journalStart: number
  #first = true
  #historyImport: Iterator<void, void> | undefined

  /**
   * `lineage` lists the log's epochs with their start indexes. `state` is an empty state machine, or the already loaded
   * state of the snapshot.
   */
  constructor(options: StateOptions, lineage: Lineage, state: StateMachine | Rebuilt, bytes: BytesPort) {
    this.#lineage = lineage
    this.#bytes = bytes
    this.#rebuilt = 'header' in state ? state : undefined
    this.machine = 'header' in state ? state.machine : state
    this.table = this.#rebuilt?.table ?? new ClerkTable(bytes)
    this.tokens = this.#rebuilt?.tokens ?? new TokenTable()
    const { changeLogBytes, journalStart, seed = 0 } = options
    this.#journalStart = journalStart ?? 0
    const id = journalStart === undefined ? undefined : seed >>> 0
    this.changes =
      this.#rebuilt?.changes ?? new Journal(changeLogBytes, id, valueStoreFor(this.machine, options, bytes))
    this.changes.values?.open()
    this.unfinishedValues.to = this.changes.values?.writer.end ?? 0
    if (this.#rebuilt === undefined) this.machine.journalUser?.attach(this.changes)
    this.versions = new Versions(this.machine, options.newestLogFormat, options.holdVersion)
    this.applier = new Applier(this.machine, this.versions, this.table, this.tokens, this.changes, bytes)
    this.log = new Log(options.minLogBytesKept)
  }

  /** The name of the snapshot, or '' if there is none. */
  get snapshotId(): string {
    return (this.#rebuilt ?? this.#snapshot)?.header.snapshotId ?? ''
  }

  /** Adds the next chunk of the committed snapshot. All chunks must be added in order, before any record. */
  addSnapshotChunk(header: SnapshotHeader, chunk: number, bytes: Uint8Array): void {
    assert(this.#rebuilt === undefined, 'a snapshot is loaded once')
    if (this.#snapshot === undefined) {
      this.versions.use(header.digest)
      const loader = new SnapshotLoader(this.table, this.tokens, this.machine, this.changes, this.#bytes)
      this.#snapshot = { header, loader, next: 0 }
    }
    assert(chunk === this.#snapshot.next, `snapshot chunk ${this.#snapshot.next} is missing`)
    this.#snapshot.loader.add(bytes)
    this.#snapshot.next++
  }

  /**
   * Adds the next record of the log. Records below the snapshot's index are counted as part of the log, but are not
   * applied.
   */
  addRecord(bytes: Uint8Array): void {
    this.begin()
    const header = openRecord(bytes, this.#bytes.crc32)
    const end = header.firstIndex + header.entries
    if (end <= this.log.snapshotIndex && this.machine.supervision !== undefined)
      for (const { index } of scanRecord(header.firstIndex, bytes).switches) this.versions.noteSwitch(index)
    if (end <= this.log.snapshotIndex) return this.log.foundBelowSnapshot(header.firstIndex, bytes.length)
    const { nextIndex } = this.log
    assert(
      header.firstIndex === nextIndex,
      `the log has a record at index ${header.firstIndex}, but index ${nextIndex} was expected`,
    )
    const epoch = epochAt(this.#lineage, header.firstIndex)
    assert(
      epoch === header.epoch,
      `the log record at index ${header.firstIndex} has epoch ${header.epoch}, but the epoch history requires ${epoch}`,
    )
    this.#apply(header, bytes)
    this.log.appended(header.firstIndex, end, bytes.length, header.elapsedMs)
  }

  /** A job that waits keeps `bytes`. */
  #apply(header: RecordHeader, bytes: Uint8Array): void {
    const job = this.applier.record(header, bytes)
    while (this.applier.job?.isWaiting !== true) if (job.next().done === true) return
    this.unapplied.push({ header, bytes, job })
  }

  /** Finishes loading the snapshot, if there is one. The log continues from its index. */
  begin(): void {
    while (this.beginSome());
  }

  /** Does a part of `begin`, and returns false if nothing was left to do. The first part gives the journal its id. */
  beginSome(): boolean {
    if (this.#first) this.#finishSnapshot()
    else if (this.#historyImport === undefined) return false
    else if (this.#historyImport.next().done === true) this.#historyImport = undefined
    return true
  }

  #finishSnapshot(): void {
    this.#first = false
    this.#historyImport = this.#rebuilt?.historyImport
    // A rebuilt state machine knows its own version, but not the log format.
    if (this.#rebuilt !== undefined) this.versions.use(this.#rebuilt.header.digest)
    if (this.#rebuilt !== undefined) return this.#startAt(this.#rebuilt.header, this.#rebuilt.elapsedMs)
    if (this.#snapshot === undefined) return
    const { header, loader, next } = this.#snapshot
    assert(next === header.chunks, `the snapshot is incomplete: it has ${next} of ${header.chunks} chunks`)
    this.#historyImport = loader.finish(header)
    this.#startAt(header, loader.elapsedMs)
  }

  #startAt(header: SnapshotHeader, elapsedMs: Millis): void {
    const { log } = this
    const { values } = this.changes
    this.unfinishedValues.from = Math.max(header.values?.end ?? 0, values?.keptEnd ?? 0)
    if (values !== undefined) {
      values.atSnapshot = values.totals
      values.snapshotEnd = header.values?.end ?? 0
      values.incoming = { bytes: Math.max(0, this.unfinishedValues.to - this.unfinishedValues.from), until: Infinity }
    }
    if (header.journal !== undefined) this.changes.intactFrom = this.#journalStart
    log.nextIndex = log.base = log.snapshotIndex = header.index
    this.versions.ofSnapshot = header.digest
    log.snapshotBytes = header.totalBytes
    log.elapsedMs = elapsedMs
  }
}
