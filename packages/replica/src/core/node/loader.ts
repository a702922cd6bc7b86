// Recovery: builds a core from the snapshot and the log after it (PROTOCOL 0, 7).
import { assert, CHANGE_LOG_BYTES } from '@coppice/protocol'
import type { BytesPort, Millis } from '@coppice/protocol'
import type { KeptTime, ReplicaOptions } from '../options.ts'
import type { Rebuilt, ReplicaMeta, SnapshotHeader, UnfinishedSnapshot } from '../stored.ts'
import { JournalIo } from '../journal/journal-io.ts'
import type { ValueStore } from '../journal/values/value-store.ts'
import { ReplicaNode } from './replica-node.ts'
import type { StateMachine } from '../state/state-machine.ts'
import { StoredState } from '../storage/stored-state.ts'

/**
 * Builds a core from the contents of a disk. Pass the snapshot's chunks and then the log's records, in order, and call
 * `finish`.
 */
export class ReplicaLoader {
  readonly #options: ReplicaOptions
  readonly #meta: ReplicaMeta
  readonly #bytes: BytesPort
  readonly #stored: StoredState
  #journalIo: JournalIo | undefined

  /** `state` is an empty state machine, or the state of the snapshot on the disk. */
  constructor(options: ReplicaOptions, meta: ReplicaMeta, state: StateMachine | Rebuilt, bytes: BytesPort) {
    this.#options = options
    this.#meta = meta
    this.#bytes = bytes
    this.#stored = new StoredState(options, meta.lineage, state, bytes)
    if (this.values !== undefined) this.values.job.mayWait = true
  }

  /** Adds the next chunk of the committed snapshot. All chunks must be added in order, before any record. */
  addSnapshotChunk(header: SnapshotHeader, chunk: number, bytes: Uint8Array): void {
    this.#stored.addSnapshotChunk(header, chunk, bytes)
  }

  /**
   * Adds the next record of the log. Records below the snapshot's index are counted as part of the log, but are not
   * applied. With value files, a record may wait for a value, so `bytes` must not change afterwards.
   */
  addRecord(bytes: Uint8Array): void {
    this.#stored.addRecord(bytes)
  }

  /**
   * Does a part of the work that follows the snapshot's last chunk, and returns false if none was left. Calling it is
   * optional. It lets the host write the journal in between.
   */
  loadSome(): boolean {
    return this.#stored.beginSome()
  }

  /**
   * The host may execute the journal's requests during recovery, once `loadSome` has been called or a record has been
   * added. Otherwise the new blocks stay in memory until the core runs.
   */
  get journalIo(): JournalIo {
    const { changeLogBytes = CHANGE_LOG_BYTES } = this.#options
    return (this.#journalIo ??= new JournalIo(this.#stored.changes, changeLogBytes, this.#bytes))
  }

  /** The state as of the last record that was added. */
  get stored(): StoredState {
    this.#stored.begin()
    return this.#stored
  }

  get values(): ValueStore | undefined {
    return this.#stored.changes.values
  }

  /**
   * Completes recovery and returns the core. `unfinished` is the partial snapshot that an interrupted transfer left on
   * the disk. `time` is the log's time as the host last saved it.
   */
  finish(now: Millis, unfinished?: UnfinishedSnapshot, time?: KeptTime): ReplicaNode {
    this.#stored.begin()
    const { machine, log, table, tokens, changes, applier, snapshotId, unfinishedValues } = this.#stored
    for (const [epoch, start] of this.#meta.lineage)
      assert(start <= log.nextIndex, `epoch ${epoch} began at ${start}, but the log ends at ${log.nextIndex}`)
    const { journalIo } = this
    const recovered = {
      meta: this.#meta,
      log,
      table,
      tokens,
      changes,
      journalIo,
      applier,
      snapshotId,
      unfinished,
      unfinishedValues,
      unapplied: this.#stored.unapplied,
      time,
    }
    return new ReplicaNode(this.#options, machine, this.#bytes, recovered, now)
  }
}
