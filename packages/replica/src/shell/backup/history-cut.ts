// Prepares a backup that leaves out the older key history. The log has every value that was written since the snapshot,
// so the snapshot must be newer than the history that is left out.
import { GENESIS_NEXT, type Index } from '@coppice/protocol'
import { monotonicMs, setTimeout } from '@coppice/runtime'
import type { ReplicaEnd } from '../../core/node/replica-node.js'
import { TRANSFER } from '../../core/tuning.js'

/** @internal The key history that a backup holds. `uncompacted` is the part that etcd clients have not compacted. */
export type BackupHistory = 'all' | 'uncompacted' | 'none'

/** How long a backup waits for a group that commits nothing, or for disk space. This outlasts a failover. */
const TROUBLE_MS = 5_000
/** How long a backup waits while a transfer pins the snapshot. etcdctl could show no warning, and has no deadline. */
const TRANSFER_MS = { all: 1.5 * TRANSFER.pinMs, none: 1.5 * TRANSFER.pinMs, uncompacted: 600_000 }
const POLL_MS = 20

export interface SnapshotSource {
  /** Throws if the replica has stopped, or has no complete state. */
  end(): ReplicaEnd
  /** The index of the durable snapshot. It is 0 if there is none, or if its own chunks hold the history. */
  snapshotIndex(): Index
  requestSnapshot(): void
  warn(message: string): void
}

/**
 * Returns the first index of the history that the backup holds, once the snapshot has reached it. If no snapshot can be
 * taken, only a backup without any history fails, because the data of a group in trouble is worth saving.
 */
export async function cutHistory(
  source: SnapshotSource,
  kept: BackupHistory,
): Promise<{ readonly from: Index; readonly hasOldValues?: true }> {
  const { history, nextIndex } = source.end()
  if (history === undefined || nextIndex === GENESIS_NEXT) return { from: 0 }
  const from = Math.max(history.purgedBelow, { all: 0, uncompacted: history.compactedBelow, none: nextIndex }[kept])
  if (await snapshotReaches(source, from, TRANSFER_MS[kept])) return { from }
  const reason =
    'the replica cannot take a snapshot while its group has no primary, its disk is full, or another replica copies from it'
  if (kept === 'none') throw new Error(`the history cannot be left out: ${reason}`)
  source.warn(`a backup may hold compacted or purged values: ${reason}`)
  return { from: Math.min(from, source.snapshotIndex()), hasOldValues: true }
}

async function snapshotReaches(source: SnapshotSource, index: Index, transferMs: number): Promise<boolean> {
  if (source.snapshotIndex() >= index) return true
  source.requestSnapshot()
  let giveUpAt = monotonicMs() + TROUBLE_MS
  const transferEndsBy = monotonicMs() + transferMs
  let awaited = source.end().nextIndex
  while (source.snapshotIndex() < index) {
    const { canSnapshot, isShipping, commitIndex, nextIndex } = source.end()
    // A snapshot is usable only once its entries are committed.
    if (canSnapshot && commitIndex >= awaited) {
      giveUpAt = monotonicMs() + TROUBLE_MS
      awaited = nextIndex
    }
    if (monotonicMs() >= giveUpAt || (isShipping && monotonicMs() >= transferEndsBy)) return false
    await new Promise<void>((resolve) => setTimeout(resolve, POLL_MS))
  }
  return true
}
