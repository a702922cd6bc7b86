// Rebuilds the state of one group from a backup, in about as much memory as a server needs for it.
import { MIN_LOG_BYTES_KEPT, type BackupHead } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import type { SnapshotHeader } from '../../core/stored.ts'
import type { Journal } from '../../core/journal/journal.ts'
import { PIECE_PRELUDE } from '../../core/journal/pieces.ts'
import { lastEntryTime } from '../../core/services/time/timeline.ts'
import { UnknownVersionError } from '../../core/state/versions.ts'
import { ChunkPacker } from '../../core/storage/snapshot/chunk-packer.ts'
import { StoredState } from '../../core/storage/stored-state.ts'
import { storeBytes } from '../store/checksums.ts'
import { BackupError, type LostValue } from './blocks.ts'
import { readBackup, type BackupTaker } from './read-backup.ts'
import type { RestoreReplicaOptions } from './restore-replica.ts'
import type { RestoredFiles } from './restored-files.ts'
import { Salvage, type Loss } from './salvage.ts'

/**
 * The placeholder version in a backup header, for a stopped store that does not record its version. The store's log
 * then determines the version.
 */
export const UNKNOWN_VERSION = 'unknown'
/** The size of a prelude without the history that may follow it. */
const PRELUDE_BYTES = 17
/** Large enough that replaying a log drops none of its changes. */
const ALL_CHANGES_BYTES = 2 ** 40

interface LoadOptions extends Pick<RestoreReplicaOptions, 'backup' | 'group' | 'machine' | 'report' | 'onProgress'> {
  /** Called while the journal's new changes are still in memory. If this is set, the previous values of keys are not loaded. */
  readonly onChanges?: (journal: Journal) => void
}

export interface LoadedBackup {
  readonly backup: BackupHead
  readonly state: StoredState
  /** Undefined if the backup has all values. Otherwise the state's journal is not valid. */
  readonly loss: Loss | undefined
  /** The wall-clock time that the state's log time stands for. */
  readonly atMs: number
}

/** Ends the process of a user-defined state machine. */
export const closeMachine = (state: StoredState | undefined): void => state?.machine.supervision?.close?.()

/** Reads and checks the whole file. The caller must call `closeMachine`. */
export async function loadBackup(options: LoadOptions, files?: RestoredFiles): Promise<LoadedBackup> {
  let loading: Loading | undefined
  const taker: BackupTaker = (head) => {
    const { group, version } = head
    if (options.group !== undefined && group !== options.group)
      throw new BackupError(`holds group ${group}, not group ${options.group}`)
    loading = new Loading(head, options, files)
    const { versions } = loading.state
    if (version !== UNKNOWN_VERSION && !versions.has(version)) throw new UnknownVersionError(version, versions.names)
    return loading
  }
  try {
    const backup = await readBackup(options.backup, taker, options.group)
    const { state } = loading!
    const loss = await loading!.finish()
    return { backup, state, loss, atMs: lastEntryTime(backup, Date.parse(backup.takenAt), state.log.elapsedMs) }
  } catch (error) {
    closeMachine(loading?.state)
    if (!(error instanceof UnknownVersionError)) throw error
    throw new BackupError(
      `cannot be loaded: ${error.message}. If the group has a custom state machine, give its module with --machine`,
    )
  }
}

class Loading implements ReturnType<BackupTaker> {
  readonly state: StoredState
  readonly #head: BackupHead
  readonly #options: LoadOptions
  /** Both are undefined for a state machine that keeps everything in memory. */
  readonly #files: RestoredFiles | undefined
  readonly #packer: ChunkPacker | undefined
  #chunksLeft: number
  /** The values that the next chunk lacks. */
  #lost: readonly LostValue[] = []
  #salvage: Salvage | undefined

  constructor(head: BackupHead, options: LoadOptions, files: RestoredFiles | undefined) {
    const { onChanges, report = () => undefined } = options
    const machine = options.machine(nodeBytes, report)
    const table = machine.journalUser?.values
    this.#head = head
    this.#options = options
    this.#chunksLeft = head.snapshot?.chunks ?? 0
    this.#files = table && files
    const settings = {
      minLogBytesKept: MIN_LOG_BYTES_KEPT,
      ...(onChanges && { changeLogBytes: ALL_CHANGES_BYTES }),
      ...this.#files?.options,
    }
    this.state = new StoredState(settings, head.lineage, machine, storeBytes)
    this.#files?.attach(this.state)
    this.#packer = this.#files && new ChunkPacker(this.state.changes.values!, table!)
  }

  lostValues(lost: readonly LostValue[]): void {
    this.#salvage ??= new Salvage(this.state)
    this.#lost = lost
  }

  snapshotChunk(header: SnapshotHeader, chunk: number, bytes: Uint8Array): void {
    this.state.addSnapshotChunk(header, chunk, this.#storedFormOf(bytes))
    this.#lost = []
    this.#chunksLeft--
  }

  record(bytes: Uint8Array): void {
    this.state.addRecord(bytes)
  }

  progress(phrase: string): void {
    this.#options.onProgress?.(`reading group ${this.#head.group}: ${phrase}`)
  }

  async pause(): Promise<void> {
    if (this.#chunksLeft > 0) return this.#files?.write()
    for (let hasMore = true; hasMore;) {
      hasMore = this.state.beginSome()
      this.#options.onChanges?.(this.state.changes)
      await this.#files?.write()
      this.#files?.limitHistory()
    }
    this.#files?.endImport()
  }

  async finish(): Promise<Loss | undefined> {
    return this.#salvage?.deleteKeys(async () => this.#files?.write())
  }

  #storedFormOf(chunk: Uint8Array): Uint8Array {
    const skipsHistory = this.#salvage !== undefined || this.#options.onChanges !== undefined
    if (chunk[0] === PIECE_PRELUDE && skipsHistory) return chunk.subarray(0, PRELUDE_BYTES)
    const packed = this.#packer?.pack(chunk) ?? chunk
    return this.#lost.length === 0 ? packed : this.#salvage!.withoutValues(chunk, packed, this.#lost)
  }
}
