// Turns a state from a backup file or a surviving replica into the first store of a new cluster (PROTOCOL P7, P8). The
// new log starts far above every index that the old cluster can have used, so versions, fencing tokens and client ids
// keep growing.
import { GENESIS_LINEAGE, INDEXES_OF_A_LIFE, rebuildTimeOf } from '@coppice/protocol'
import type { BytesPort, ClusterId, Epoch, Index } from '@coppice/protocol'
import type { DiskWrite, ReplicaMeta, SnapshotHeader } from '../stored.ts'
import type { StoredState } from './stored-state.ts'
import { StateImage } from './snapshot/state-image.ts'

/** 2026-01-01, in milliseconds since 1970. */
const FIRST_MS = 1_767_225_600_000
/** The clock's index at FIRST_MS. It is above the logs that a release up to 0.10.0 has restored, even 63 times over. */
const FIRST_CLOCK_INDEX = 64 * INDEXES_OF_A_LIFE
/** The clock's index grows by two million a second, which is faster than any log, and lasts for 120 years. */
const CLOCK_INDEXES_PER_MS = 2 ** 11
/** Where the clock's index is unusable, the first index still grows slowly with the time. */
const SPARE_INDEXES_PER_MS = 8
/** A day of the clock's index leaves 177 billion entries to a predecessor, and correct clocks soon pass it. */
const PREDECESSOR_MS = 86_400_000

/**
 * Returns the time from which the cluster `clusterId` derives its first index. That is this host's time, unless the id
 * shows that the clock is behind the rebuild of a predecessor: an id is at least a second later than its predecessor's.
 */
export function foundingTime(clusterId: ClusterId, wallMs: number): number {
  const predecessorMs = rebuildTimeOf(clusterId) - 1_000
  return wallMs >= predecessorMs ? wallMs : predecessorMs + PREDECESSOR_MS
}

/**
 * Returns the first index of a restored or recovered log, or undefined if no indexes are left. The index is derived from
 * the wall clock, so it is above those of all earlier restores, of which a backup file knows nothing. If the clock's index
 * is not above `least`, as with a wrong clock, the log continues 2^44 indexes above it. `random` is in [0, 1),
 * and makes two simultaneous restores pick different indexes.
 */
export function firstIndexAbove(least: Index, wallMs: number, random: number): Index | undefined {
  const ms = Math.max(0, Math.floor(wallMs) - FIRST_MS) + random
  return [FIRST_CLOCK_INDEX + ms * CLOCK_INDEXES_PER_MS, least + INDEXES_OF_A_LIFE + ms * SPARE_INDEXES_PER_MS]
    .map(Math.floor)
    .find((first) => first > least && first + INDEXES_OF_A_LIFE <= Number.MAX_SAFE_INTEGER)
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
