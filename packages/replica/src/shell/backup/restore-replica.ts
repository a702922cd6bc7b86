// Creates a replica's data directory from a backup file. The other replicas of the new cluster copy the state from that
// replica.
import type { BackupHead, ClusterId, Epoch, GroupName, Index, NodeId, StoreId } from '@coppice/protocol'
import { makeDirectory, monotonicMs, randomSeed, wallMs } from '@coppice/runtime'
import { explainNoSpace } from '@coppice/runtime/server'
import type { ReplicaMeta } from '../../core/stored.ts'
import { BulkProgress } from '../../core/services/bulk-progress.ts'
import { restoredTimeline, skipsOf } from '../../core/services/time/timeline.ts'
import { firstIndexAbove, foundingMeta, foundingTime, restoredSnapshot } from '../../core/storage/restored.ts'
import type { StoredState } from '../../core/storage/stored-state.ts'
import { storeBytes } from '../store/checksums.ts'
import type { DiskStore } from '../store/disk-store.ts'
import { openReplicaStore } from '../store/open-store.ts'
import { writeTimeline } from '../store/time/timeline-file.ts'
import type { MakeMachine } from '../options.ts'
import { BackupError } from './blocks.ts'
import { closeMachine, loadBackup, type LoadedBackup } from './load-backup.ts'
import { beginRestore, endRestore } from './restore-mark.ts'
import { RestoredFiles, type FileMarks } from './restored-files.ts'
import { NO_LOSS, type Loss } from './salvage.ts'

/** The maximum number of bytes that are queued for the disk at a time. */
const MAX_QUEUED_BYTES = 8 * 1024 * 1024
/** The history of this many expired keys is written at a time. */
const EXPIRED_PER_WRITE = 1_000

/** Options of `restoreReplica`. */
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
   * only if the clock is wrong, now or at an earlier restore.
   */
  readonly above?: Index | undefined
  /** Ignores the time since the backup, so that keys, tokens and delayed jobs have the time left that they had in it. */
  readonly keepExpired?: boolean | undefined
  /** @internal */
  readonly placement?: Placement | undefined
}

/** The place of a restored store in its new cluster. */
export interface Placement {
  /** The group's new name. */
  readonly as?: GroupName | undefined
  /** For an additional group, the store id of the first group in the same process. */
  readonly within?: StoreId | undefined
  /** Makes the store the only member of an epoch above `afterEpoch` in a rebuilt cluster (P8). */
  readonly founds?: { readonly clusterId: ClusterId; readonly afterEpoch: Epoch } | undefined
  /** True if no acknowledged write of any group is missing. Calls between groups then still run exactly once. */
  readonly lossless?: boolean | undefined
}

/** The result of `restoreReplica`. */
export interface RestoredReplica {
  readonly backup: BackupHead
  /** The first index of the new log. */
  readonly index: Index
  /** The metadata of the new store. */
  readonly meta: ReplicaMeta
  /** The data format of the new store, such as "vkv/14 log/4". */
  readonly format: string
  readonly loss: Loss
  /** The number of keys that have expired since the backup. */
  readonly expired: number
}

/**
 * Resolves when the store is durable. Rejects with a BackupError if the file is incomplete or damaged, and with a
 * StartupError if the directory cannot be used; in both cases nothing has been written.
 */
export async function restoreReplica(options: RestoreReplicaOptions): Promise<RestoredReplica> {
  const files = new RestoredFiles(options.dataDir)
  try {
    const loaded = await loadBackup(options, files)
    return await createStore(loaded, files, options).finally(() => closeMachine(loaded.state))
  } catch (error) {
    throw explainNoSpace(options.dataDir, error)
  } finally {
    await files.discard()
  }
}

async function createStore(
  loaded: LoadedBackup,
  files: RestoredFiles,
  options: RestoreReplicaOptions,
): Promise<RestoredReplica> {
  const { backup, state, loss } = loaded
  const { dataDir, id, above = 0, placement: { as, within, founds, lossless } = {} } = options
  const atMs = founds === undefined ? wallMs() : foundingTime(founds.clusterId, wallMs())
  const index = firstIndexAbove(Math.max(backup.index, above), atMs, randomSeed() / 2 ** 32)
  if (index === undefined)
    throw new BackupError(`cannot be restored: ${above} is too high for log indexes to continue above it`)
  const expired = options.keepExpired === true ? 0 : await skipToNow(loaded, index - 1, files)
  makeDirectory(dataDir)
  beginRestore(dataDir)
  const marks = await files.install(index, loss === undefined)
  const store = await openReplicaStore(dataDir, { id, group: as ?? backup.group, within })
  const timeline = restoredTimeline(backup, index)
  const restored = {
    ...store.meta,
    restored: { cluster: backup.cluster, index: backup.index },
    skips: skipsOf(timeline),
  }
  const meta =
    founds === undefined
      ? restored
      : foundingMeta(restored, founds.clusterId, Math.max(founds.afterEpoch, backup.epoch) + 1, index)
  try {
    const { journalUser } = state.machine
    journalUser?.onRestored?.(index - 1)
    state.machine.supervision?.onRestored?.({ index, end: backup.index, isLossless: lossless === true })
    if (journalUser !== undefined) await writeTimeline(dataDir, meta.storeId, timeline)
    await write(store, state, index, marks, meta, (phrase) =>
      options.onProgress?.(`writing group ${meta.group}: ${phrase}`),
    )
  } finally {
    await store.close()
  }
  endRestore(dataDir)
  return { backup, index, meta, format: state.versions.current, loss: loss ?? NO_LOSS, expired }
}

/**
 * Lets the log's time catch up with the wall clock, and returns the number of keys that expire. A user-defined state
 * machine has a clock of its own, which its primary corrects.
 */
async function skipToNow({ backup, state, atMs }: LoadedBackup, index: Index, files: RestoredFiles): Promise<number> {
  const { log, machine } = state
  if (machine.journalUser?.skipTime === undefined) return 0
  // This host's clock may be behind.
  const nowMs = Math.max(wallMs(), Date.parse(backup.takenAt))
  const ms = Math.floor(nowMs - atMs)
  log.elapsedMs += ms
  let expired = 0
  for (const _ of machine.journalUser.skipTime(index, ms, log.elapsedMs))
    if (++expired % EXPIRED_PER_WRITE === 0) await files.write()
  await files.write()
  return expired
}

async function write(
  store: DiskStore,
  state: StoredState,
  index: Index,
  marks: FileMarks,
  meta: ReplicaMeta,
  onProgress: (phrase: string) => void,
): Promise<void> {
  const progress = new BulkProgress(monotonicMs())
  const totalBytes = state.machine.size?.bytes ?? state.log.snapshotBytes
  const snapshot = restoredSnapshot(state, index, storeBytes, marks)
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
