// Takes a backup of a running replica. It first waits until all entries that the replica had at the time of the request
// are committed. Every member has every acknowledged write, so the backup holds all writes that were acknowledged
// before the request. The backup of a standby is dated at the time up to which it has them.
import { monotonicMs, sleep, wallMs } from '@coppice/runtime'
import type { ReplicaEnd } from '../../core/node/replica-node.ts'
import type { ReplicaStorage } from '../store/storage.ts'
import { cutHistory, type BackupHistory, type SnapshotSource } from './history-cut.ts'
import { takeBackup, type BackupPoint } from './take-backup.ts'

/**
 * How long a backup waits for the replica's entries to be committed, in ms. Nothing is committed without a primary, so
 * the timeout is long enough for a failover.
 */
const COMMIT_TIMEOUT_MS = 5_000
const POLL_MS = 5

interface RunningReplica extends Pick<SnapshotSource, 'isInMemory' | 'requestSnapshot' | 'warn'> {
  /** Returns the current end of the log, or undefined while the replica is loading. */
  readonly endNow: () => ReplicaEnd | undefined
  readonly headerFields: () => Pick<BackupPoint, 'clientTrust' | 'timeline'>
}

interface Wanted {
  readonly mayLackValues?: boolean
  readonly history?: BackupHistory
  readonly onHistoryLost?: () => void
}

/** Returns a stream with a backup of the store. Rejects if the replica has no complete state. */
export async function backupOf(
  store: ReplicaStorage,
  { endNow, headerFields, ...replica }: RunningReplica,
  { mayLackValues, history = 'all', onHistoryLost }: Wanted = {},
): Promise<AsyncIterable<Uint8Array>> {
  if (store.hold === undefined) throw new Error(`${store.path} cannot be backed up`)
  const snapshotIndex = (): number => (store.durableSnapshot?.journal === undefined ? 0 : store.durableSnapshot.index)
  const end = (): ReplicaEnd => wholeEnd(endNow())
  const wanted = end().nextIndex
  const isCommitted = (): boolean => Math.min(end().commitIndex, end().durableIndex) >= wanted
  const until = monotonicMs() + COMMIT_TIMEOUT_MS
  while (!isCommitted() && monotonicMs() < until) await sleep(POLL_MS)

  const source = { ...replica, end, snapshotIndex }
  const { from, postponed, hasOldValues } = await cutHistory(source, history)
  const { commitIndex, durableIndex, version, logBytes, lagMs = 0 } = end()
  const committed = isCommitted()
  const held = store.hold(from, postponed)
  const index = Math.max(committed ? Math.min(commitIndex, durableIndex) : durableIndex, held.snapshot?.index ?? 0)
  const takenAt = new Date(wallMs() - lagMs).toISOString()
  const point = {
    takenAt,
    index,
    committed,
    version,
    ...(postponed === undefined && { logBytes }),
    hasOldValues,
    ...headerFields(),
  }
  return takeBackup(held, point, mayLackValues, () => {
    replica.warn('a backup lacks the older key history, because a block is damaged, and no server has supplied it')
    onHistoryLost?.()
  })
}

function wholeEnd(end: ReplicaEnd | undefined): ReplicaEnd {
  if (end?.isWhole === true) return end
  throw new Error('this replica has no complete state, because it is a spare or is still loading; ask another replica')
}
