// The storage interface of a replica (PROTOCOL 7). Tests and hosts may wrap or replace it.
import type { Index } from '@coppice/protocol'
import type { Position } from '../../core/journal/record.ts'
import type { JournalRequest } from '../../core/journal/requests.ts'
import type { Block } from '../../core/journal/mark.ts'
import type { NamedGap, ValueDisk, ValueTable } from '../../core/journal/values/ports.ts'
import type { FileDamage, ScrubProgress } from '../../core/journal/scrub-ports.ts'
import type { DiskWrite, ReplicaMeta, SnapshotHeader, UnfinishedSnapshot } from '../../core/stored.ts'
import type { LostValue } from '../backup/blocks.ts'

/** The whole records in [from, next), concatenated. If there are none, it is empty and next = from. */
export interface LogSlice {
  readonly from: Index
  readonly next: Index
  readonly records: Uint8Array
}

/** One chunk of the committed snapshot. The fields are undefined if it does not exist. */
export interface SnapshotPiece {
  readonly header: SnapshotHeader | undefined
  readonly bytes: Uint8Array | undefined
}

/** Receives the recovered data in order: every chunk of the snapshot, and then every record. */
export interface RecoverySink {
  snapshotChunk(header: SnapshotHeader, chunk: number, bytes: Uint8Array): void
  /** The sink may keep `bytes`. */
  record(bytes: Uint8Array): void
  /** Awaited after the snapshot, and regularly between records. */
  pause?(): Promise<void>
}

/** The files of a replica's journal. */
export interface JournalStorage {
  /** Resolves to the bytes of a read. */
  execute(request: JournalRequest): Promise<Uint8Array | undefined>
  /** Resolves to the position from which the files have the journal that the committed snapshot names. */
  start(): Promise<Position>
  /** Without it, all values stay in memory. */
  readonly values?: ValueStorage
  /** Executes the requests of the scrub. A store that lacks this field is not scrubbed. */
  readonly scrub?: ScrubStorage
}

/** The part of a store that executes the requests of the scrub. */
export interface ScrubStorage {
  /** Begins to watch the files, and resolves to the saved progress. */
  attach(host: ScrubHost): Promise<ScrubProgress>
}

/** What the scrub needs from the replica. */
export interface ScrubHost {
  /** Returns false if no core runs, and is then called again later. */
  onDamaged(damage: FileDamage): boolean
  readonly warn: (message: string) => void
}

/** The value files of a replica. */
export interface ValueStorage {
  /** Whether the store has value files. */
  isInUse(): boolean
  /** Prepares the files for a new core. All writes of the store must be durable. */
  restart(host: ValueHost): Promise<ValueDisk>
}

/** The space of a store's disk. */
export interface DiskSpace {
  readonly freeBytes: number
  /** Whether the disk takes no new data whatever its free space. */
  readonly isRefused: boolean
}

/** What a store needs from its server to outlast a full disk. */
export interface SpaceHost {
  /** `release` frees a part of it, and resolves to false if nothing is left. */
  readonly ballast: { readonly path: string; readonly bytes: number; release(): Promise<boolean> } | undefined
  readonly warn: (message: string) => void
}

/** What the value files need from the replica that uses them. */
export interface ValueHost {
  readonly cacheBytes: number | undefined
  /** Returns the latest measurement. Space that the store could give up does not count. */
  space(): DiskSpace
  readonly table: Pick<ValueTable, 'locate'>
  /** Fills in any intact copies of damaged values, or of a whole block. Resolves with false if it has given up waiting. */
  load(into: Uint8Array, damaged: readonly NamedGap[] | Block): Promise<boolean>
  warn(message: string): void
}

/**
 * The data that was durable at one moment. It stays readable until `release`, whatever is written, truncated or
 * replaced meanwhile.
 */
export interface HeldStore {
  readonly meta: ReplicaMeta
  /** The snapshot to recover from, or undefined if the log begins at genesis. Its chunks include the history. */
  readonly snapshot: SnapshotHeader | undefined
  /** Reads one chunk of the snapshot. Rejects if it is corrupt. */
  readSnapshot(chunk: number): Promise<Uint8Array>
  /** Returns the values that a chunk has lacked when it was read, if any. Their places hold arbitrary bytes. */
  lostIn?(chunk: number): readonly LostValue[] | undefined
  /** Whether damage has cost the chunks so far a block of the history, and thus all before that block. */
  lacksHistory?(): boolean
  /** Like the store's `readLog`. */
  readLog(from: Index, to: Index, maxBytes: number): Promise<LogSlice>
  /** Allows the held data to be reclaimed. Idempotent. */
  release(): void
}

/** The progress of loading a store. */
export interface RecoveryProgress {
  readonly phase: 'snapshot' | 'log'
  /** Bytes given to the sink in this phase. */
  readonly bytes: number
  /** Bytes of the snapshot; 0 for the log, whose length is not known beforehand. */
  readonly totalBytes: number
}

/** The storage of a replica. A host may wrap the opened storage to observe it, delay it or inject failures. */
export interface ReplicaStorage {
  /** Path of the store's file, for messages. */
  readonly path: string
  /** The metadata that is on the disk now. */
  readonly meta: ReplicaMeta
  /** The highest commit index that was written with a record, if the store keeps it. */
  readonly commitIndex?: Index
  /**
   * The part of a fetched snapshot that is stored here, including queued writes. It is kept until it is dropped or
   * another snapshot is committed.
   */
  readonly unfinished: UnfinishedSnapshot | undefined
  /** Without it, the journal stays in memory, and snapshots hold the history. */
  readonly journal?: JournalStorage
  /**
   * Returns the number of bytes in the store's files that the log and the next snapshot can claim: unused space, and
   * history. `freeDiskBytes` is the disk's free space. Without this method, the number is taken to be 0.
   */
  heldBytes?(freeDiskBytes?: number): Promise<number>
  /** From now on, a write that the disk refuses for lack of space waits, instead of failing the store. */
  outlastFullDisk?(host: SpaceHost): void
  /**
   * Called once per `write`, in the order of the calls, when the writes are durable. Set once,
   * before the first write.
   */
  onWritten: (token: number) => void
  /** Called at most once, when a write has failed or data is corrupt. No write is reported as durable afterwards. */
  onFailed: (reason: string) => void
  /**
   * Queues one atomic write. The caller must not modify the byte arrays in `writes` until `onWritten` has been called
   * for `token`.
   */
  write(token: number, writes: readonly DiskWrite[]): void
  /** Reads the log as it is on the disk now. */
  readLog(from: Index, to: Index, maxBytes: number): Promise<LogSlice>
  /**
   * Reads one chunk of a snapshot. An empty `snapshotId` selects the committed snapshot that is on the disk now. The
   * read does not wait for appends in flight.
   */
  readSnapshot(snapshotId: string, chunk: number): Promise<SnapshotPiece>
  /** The header of the committed snapshot that is durable. */
  readonly durableSnapshot?: SnapshotHeader | undefined
  /**
   * Pins the currently durable data, for a backup file, without the snapshot's history below `historyFrom`. Without this
   * method, the store cannot be backed up. `postponed` is a complete snapshot to use instead of the committed one.
   */
  hold?(historyFrom?: Index, postponed?: SnapshotHeader): HeldStore
  /**
   * Resolves when every write queued so far is durable. Rejects if the store has failed, because the writes may then
   * never become durable.
   */
  drained(): Promise<void>
  /**
   * Reads and verifies the snapshot and the log, and passes them to `sink`, yielding to the event loop regularly.
   * `known` is the id of a snapshot whose state the caller has already loaded, so that its chunks are skipped. It must
   * be the id of the snapshot on the disk. Throws a StartupError that names any corrupt part.
   */
  recover(
    sink: RecoverySink,
    known: string | undefined,
    onProgress: (progress: RecoveryProgress) => void,
  ): Promise<void>
  /** Waits for queued writes and closes. */
  close(): Promise<void>
  /** Stops the store as a crash would: writes that are not durable yet may be lost, and nothing more is reported. */
  abandon(): Promise<void>
}

/** The committed snapshot of a store. */
export interface CommittedSnapshot {
  snapshot(): SnapshotHeader | undefined
  /** Pins it as it is stored. Returns undefined while a reader may have pinned an older one. */
  hold(): HeldStore | undefined
}
