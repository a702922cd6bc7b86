// Creates a replica's data directory from a backup file. The other replicas of the new cluster copy the state from that
// replica.
import { MIN_LOG_BYTES_KEPT } from '@coppice/protocol'
import type { BackupHead, ClusterId, Epoch, GroupName, Index, NodeId, Release, StoreId } from '@coppice/protocol'
import { makeDirectory, monotonicMs, nodeBytes, randomSeed, wallMs } from '@coppice/runtime'
import type { ReplicaMeta } from '../../core/io.js'
import { BulkProgress } from '../../core/services/bulk-progress.js'
import { firstIndexAbove, firstIndexAfter, foundingMeta, restoredSnapshot } from '../../core/storage/restored.js'
import { UnknownVersionError } from '../../core/state/versions.js'
import { StoredState } from '../../core/storage/stored-state.js'
import type { DiskStore } from '../store/disk-store.js'
import { openReplicaStore } from '../store/open-store.js'
import type { MakeMachine } from '../options.js'
import { BackupError } from './blocks.js'
import { readBackup } from './read-backup.js'
import { beginRestore, endRestore } from './restore-mark.js'
import { RestoredValues } from './restored-values.js'

/** The maximum number of bytes that are queued for the disk at a time. */
const MAX_QUEUED_BYTES = 8 * 1024 * 1024

/**
 * The placeholder version in a backup header, for a stopped store that does not record its version. The store's log
 * then determines the version.
 */
export const UNKNOWN_VERSION = 'unknown'

/** @internal Options of `restoreReplica`. */
export interface RestoreReplicaOptions {
  /** The bytes of the backup file. */
  readonly backup: AsyncIterable<Uint8Array>
  /** The replica's data directory. It is created if it is missing, and must not hold a store. */
  readonly dataDir: string
  readonly id: NodeId
  /** The group to take from the file. Default: its first group. */
  readonly group?: GroupName | undefined
  /** Creates an empty state machine of the kind that was backed up. */
  readonly machine: MakeMachine
  /** Receives the state machine's warnings while it loads. They contain no keys or values. */
  readonly report?: ((message: string) => void) | undefined
  /** Receives descriptions of the progress, once the restore has taken a second. */
  readonly onProgress?: ((line: string) => void) | undefined
  /**
   * The highest log index that any client may have seen. The restored log starts above this index. It needs to be set
   * only if it is above 2^44.
   */
  readonly above?: Index | undefined
  /** Creates a store that this release can open, if it can read the backup. Default: no limit. */
  readonly holdVersion?: Release | undefined
  /** @internal */
  readonly placement?: Placement | undefined
}

/**
 * The place of a restored store in its new cluster.
 * @internal
 */
export interface Placement {
  /** The group's new name. */
  readonly as?: GroupName | undefined
  /** For an additional group, the store id of the first group in the same process. */
  readonly within?: StoreId | undefined
  /** Makes the store the only member of an epoch above `afterEpoch` in a rebuilt cluster (P8). */
  readonly founds?: { readonly clusterId: ClusterId; readonly afterEpoch: Epoch } | undefined
  /**
   * True if no acknowledged write of any group is missing. The log then continues in the same range of 2^44 indexes.
   */
  readonly lossless?: boolean | undefined
}

/** @internal The result of `restoreReplica`. */
export interface RestoredReplica {
  readonly backup: BackupHead
  /** The first index of the new log. */
  readonly index: Index
  /** The metadata of the new store. */
  readonly meta: ReplicaMeta
}

/**
 * Resolves when the store is durable. Rejects with a BackupError if the file is incomplete or damaged, and with a
 * StartupError if the directory cannot be used; in both cases nothing has been written.
 * @internal
 */
export async function restoreReplica(options: RestoreReplicaOptions): Promise<RestoredReplica> {
  const values = new RestoredValues(options.dataDir)
  try {
    const { backup, state } = await loadBackup(options, values)
    return await createStore(backup, state, values, options).finally(() => closeMachine(state))
  } finally {
    await values.discard()
  }
}

async function createStore(
  backup: BackupHead,
  state: StoredState,
  values: RestoredValues,
  options: RestoreReplicaOptions,
): Promise<RestoredReplica> {
  const { dataDir, id, above = 0, placement: { as, within, founds, lossless } = {} } = options
  const firstIndex = lossless === true ? firstIndexAfter : firstIndexAbove
  const index = firstIndex(Math.max(backup.index, above), wallMs(), randomSeed() / 2 ** 32)
  if (index === undefined)
    throw new BackupError(`cannot be restored: ${above} is too high for log indexes to continue above it`)
  makeDirectory(dataDir)
  beginRestore(dataDir)
  await values.install(state.changes.values)
  const store = await openReplicaStore(dataDir, { id, group: as ?? backup.group, within })
  const restored = { ...store.meta, restored: { cluster: backup.cluster, index: backup.index } }
  const meta =
    founds === undefined
      ? restored
      : foundingMeta(restored, founds.clusterId, Math.max(founds.afterEpoch, backup.epoch) + 1, index)
  try {
    await write(store, state, index, meta, (phrase) => options.onProgress?.(`writing group ${meta.group}: ${phrase}`))
  } finally {
    await store.close()
  }
  endRestore(dataDir)
  return { backup, index, meta }
}

/** Ends the process of a user-defined state machine. */
export const closeMachine = (state: StoredState | undefined): void => state?.machine.supervision?.close?.()

/** Reads and checks the whole file, and returns the state of one group. The caller must call `closeMachine`. */
export async function loadBackup(
  options: Pick<RestoreReplicaOptions, 'backup' | 'group' | 'machine' | 'report' | 'onProgress' | 'holdVersion'>,
  files?: RestoredValues,
): Promise<{ backup: BackupHead; state: StoredState }> {
  const { machine, holdVersion, report = () => undefined } = options
  let state!: StoredState
  try {
    const backup = await readBackup(
      options.backup,
      ({ lineage, group, version }) => {
        if (options.group !== undefined && group !== options.group)
          throw new BackupError(`holds group ${group}, not group ${options.group}`)
        const empty = machine(nodeBytes, report)
        const settings = { minLogBytesKept: MIN_LOG_BYTES_KEPT, holdVersion, values: files && { disk: files.disk } }
        const made = new StoredState(settings, lineage, empty, nodeBytes)
        state = made
        if (version !== UNKNOWN_VERSION && !made.versions.has(version))
          throw new UnknownVersionError(version, made.versions.names)
        return {
          snapshotChunk: (header, chunk, bytes) => made.addSnapshotChunk(header, chunk, bytes),
          record: (bytes) => made.addRecord(bytes),
          ...files?.sinkInto(made),
          progress: (phrase) => options.onProgress?.(`reading group ${group}: ${phrase}`),
        }
      },
      options.group,
    )
    state.begin()
    return { backup, state }
  } catch (error) {
    closeMachine(state)
    if (!(error instanceof UnknownVersionError)) throw error
    throw new BackupError(
      `cannot be loaded: ${error.message}. If the group has a custom state machine, give its module with --machine`,
    )
  }
}

async function write(
  store: DiskStore,
  state: StoredState,
  index: Index,
  meta: ReplicaMeta,
  onProgress: (phrase: string) => void,
): Promise<void> {
  const progress = new BulkProgress(monotonicMs())
  const totalBytes = state.machine.size?.bytes ?? state.log.snapshotBytes
  const snapshot = restoredSnapshot(state, index, nodeBytes)
  let writeId = 0
  let queued: Uint8Array[] = []
  let queuedBytes = 0
  for (const next of snapshot.writes) {
    if (next.kind !== 'snapshotChunk' || queuedBytes >= MAX_QUEUED_BYTES) {
      await store.drained()
      for (const bytes of queued) snapshot.giveBack(bytes)
      progress.add(monotonicMs(), queuedBytes)
      const phrase = progress.describe(monotonicMs(), totalBytes - progress.bytes)
      if (phrase !== undefined) onProgress(phrase)
      queued = []
      queuedBytes = 0
    }
    store.write(++writeId, [next])
    if (next.kind !== 'snapshotChunk') continue
    queued.push(next.bytes)
    queuedBytes += next.bytes.length
  }
  store.write(++writeId, [{ kind: 'meta', meta }])
  await store.drained()
}
