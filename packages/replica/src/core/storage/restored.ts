// Turns a state from a backup file or a surviving replica into the first store of a new cluster (PROTOCOL P7, P8). The
// new log starts far above every index that the old cluster can have used, so versions, fencing tokens and client ids
// keep growing.
import { GENESIS_LINEAGE, INDEXES_OF_A_LIFE } from '@coppice/protocol'
import type { BytesPort, ClusterId, Epoch, Index } from '@coppice/protocol'
import type { DiskWrite, ReplicaMeta, SnapshotHeader } from '../stored.js'
import type { StoredState } from './stored-state.js'
import { StateImage } from './snapshot/state-image.js'

/**
 * The first index of a restored log grows by this much per second of wall time. A second restore of the same file
 * therefore starts above the entries that were written after the first.
 */
const INDEXES_PER_SECOND = 2 ** 13
/** 2026-01-01, in seconds since 1970. */
const FIRST_SECOND = 1_767_225_600
/** The assumed maximum number of entries that the lost hosts may have appended after the end of the survivor's log. */
const RECOVERY_GAP = 2 ** 32

/**
 * Returns the first index of a restored log. Indexes are divided into ranges of 2^44, called lives. The result lies in
 * the life after the one that contains `least`. `random` is in [0, 1), and makes two simultaneous restores pick
 * different indexes. Returns undefined if no indexes are left.
 * @internal
 */
export function firstIndexAbove(least: Index, wallMs: number, random: number): Index | undefined {
  const life = lifeStartOf(least) + INDEXES_OF_A_LIFE
  return life + INDEXES_OF_A_LIFE > Number.MAX_SAFE_INTEGER ? undefined : life + offsetAt(wallMs, random)
}

/**
 * Returns the first index of a log that continues an earlier log without losing any acknowledged write. If there is
 * space, the result stays in the same range of 2^44 indexes (called a life). Other groups use that range to recognize
 * this group as a caller, so its calls that were in flight are still executed exactly once.
 * @internal
 */
export function firstIndexAfter(end: Index, wallMs: number, random: number): Index | undefined {
  const life = lifeStartOf(end)
  const first = Math.max(end + RECOVERY_GAP, life + offsetAt(wallMs, random))
  return first < life + INDEXES_OF_A_LIFE / 2 ? first : firstIndexAbove(end, wallMs, random)
}

const lifeStartOf = (index: Index): Index => Math.floor(index / INDEXES_OF_A_LIFE) * INDEXES_OF_A_LIFE

function offsetAt(wallMs: number, random: number): number {
  const seconds = Math.max(0, Math.floor(wallMs / 1_000) - FIRST_SECOND)
  return Math.floor((seconds + random) * INDEXES_PER_SECOND)
}

/**
 * Returns the reason why this store must not copy its group's state, or undefined if it may. A store that was restored
 * from a backup file never copies from a group that started without it, because the copy would overwrite the restored
 * state.
 */
export function refusalOfRestored({ epoch, restored, group }: ReplicaMeta): string | undefined {
  if (epoch > 0 || restored === undefined) return undefined
  return `this replica holds a restored backup, but group ${group} has already started without it: use this replica to start a new cluster`
}

/**
 * Returns the disk writes that put a state into an empty store as a snapshot at `index`. The snapshot has no changes
 * for watchers, so watches from older indexes fail. Once a chunk is durable, pass it to `giveBack` so that its memory
 * is reused. `marks` describe the files of the state's journal and values, if it has any.
 * @internal
 */
export function restoredSnapshot(
  state: StoredState,
  index: Index,
  bytes: BytesPort,
  marks: Pick<SnapshotHeader, 'journal' | 'summaries' | 'values'> = {},
  { snapshotId, lineage } = { snapshotId: `restored.${index}`, lineage: GENESIS_LINEAGE },
): { readonly writes: Iterable<DiskWrite>; giveBack(chunk: Uint8Array): void } {
  const { log, versions } = state
  const image = new StateImage(state, index, log.elapsedMs, bytes, index)
  function* writes(): Generator<DiskWrite, void, void> {
    let chunks = 0
    for (let chunk = image.next(); chunk !== undefined; chunk = image.next())
      yield { kind: 'snapshotChunk', snapshotId, chunk: chunks++, bytes: chunk }
    const { totalBytes } = image
    const header = {
      snapshotId,
      index,
      lineage,
      chunks,
      totalBytes,
      digest: versions.current,
      ...marks,
    }
    yield { kind: 'snapshotCommit', header }
  }
  return { writes: writes(), giveBack: (chunk) => image.giveBack(chunk) }
}

/**
 * Returns the metadata of a store that is the only member of `epoch` in a rebuilt cluster. The store looks like that of
 * a primary that has restarted, so an ordinary failover starts the first epoch that accepts writes.
 * @internal
 */
export function foundingMeta(fresh: ReplicaMeta, clusterId: ClusterId, epoch: Epoch, start: Index): ReplicaMeta {
  const lineage = [...GENESIS_LINEAGE, [epoch, start] as const]
  return {
    ...fresh,
    clusterId,
    epoch,
    checkpointId: `e${epoch}-founded`,
    start,
    sealedFor: epoch,
    claim: epoch,
    lineage,
  }
}
