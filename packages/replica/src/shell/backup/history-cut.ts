// Prepares a backup that leaves out the older key history. The log has every value that was written since the snapshot,
// so the snapshot must be newer than the history that is left out.
import { GENESIS_NEXT, type Index } from '@coppice/protocol'
import { monotonicMs, sleep } from '@coppice/runtime'
import type { SnapshotHeader } from '../../core/stored.ts'
import type { ReplicaEnd } from '../../core/node/replica-node.ts'

/** The key history that a backup holds. `uncompacted` is the part that etcd clients have not compacted. */
export type BackupHistory = 'all' | 'uncompacted' | 'none'

/** How long a backup waits for a group that commits nothing, or for disk space. This outlasts a failover. */
const TROUBLE_MS = 5_000
const POLL_MS = 20

export interface SnapshotSource {
  /** Whether the store has no journal files, so that every snapshot holds the history. */
  readonly isInMemory?: boolean
  /** Throws if the replica has stopped, or has no complete state. */
  end(): ReplicaEnd
  /** The index of the durable snapshot. It is 0 if there is none, or if its own chunks hold the history. */
  snapshotIndex(): Index
  requestSnapshot(index: Index): void
  warn(message: string): void
}

interface Cut {
  /** The first index of the history that the backup holds. */
  readonly from: Index
  /** The snapshot to save, if it is not the committed one. */
  readonly postponed?: SnapshotHeader
  readonly hasOldValues?: true
}

/**
 * Resolves once a snapshot has reached the history that is kept. The caller must then hold the store at once. If no snapshot can be
 * taken, only a backup without any history fails, because the data of a group in trouble is worth saving.
 */
export async function cutHistory(source: SnapshotSource, kept: BackupHistory): Promise<Cut> {
  const { history, nextIndex } = source.end()
  if (history === undefined || nextIndex === GENESIS_NEXT) return { from: 0 }
  const from = Math.max(history.purgedBelow, { all: 0, uncompacted: history.compactedBelow, none: nextIndex }[kept])
  const cut = source.isInMemory === true && from > 0 ? undefined : await cutAt(source, from)
  if (cut !== undefined) return cut
  const reason =
    source.isInMemory === true
      ? 'the replica keeps its data in memory'
      : 'the replica cannot take a snapshot while its group has no primary, or its disk is full'
  if (kept === 'none') throw new Error(`the history cannot be left out: ${reason}`)
  source.warn(`a backup may hold compacted or purged values: ${reason}`)
  return { from: Math.min(from, source.snapshotIndex()), hasOldValues: true }
}

async function cutAt(source: SnapshotSource, from: Index): Promise<Cut | undefined> {
  if (source.snapshotIndex() < from) source.requestSnapshot(from)
  let giveUpAt = monotonicMs() + TROUBLE_MS
  let awaited = source.end().nextIndex
  while (source.snapshotIndex() < from) {
    const { canSnapshot, postponedSnapshot: postponed, commitIndex, nextIndex } = source.end()
    if (postponed !== undefined && postponed.index >= from) return { from, postponed }
    // A snapshot is usable only once its entries are committed.
    if (canSnapshot && commitIndex >= awaited) {
      giveUpAt = monotonicMs() + TROUBLE_MS
      awaited = nextIndex
    }
    if (monotonicMs() >= giveUpAt) return undefined
    await sleep(POLL_MS)
  }
  return { from }
}
