// Uses a lock in the store to allow only one rolling restart of a group at a time. Two restarts that each see a healthy
// cluster would stop two members at once.
import { CoppiceError } from '@coppice/protocol'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Db } from '@coppice/vkv'
import { note } from '../base/output.ts'

const LOCK = 'coppice/restart'
/** The ttl of the lock. It is longer than a failover, so that the failure of a member does not make the lock expire. */
const TTL_MS = 30_000

/**
 * Runs `work` under the restart lock, or fails with exit code 4 if another restart holds that lock. The signal is
 * aborted when the lock is lost, and `work` must then start no further step. A group with a custom state machine has no
 * locks, so `work` then runs without one; each step still waits until the cluster is healthy.
 */
export async function withRestartLock<T>(db: Db, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const lock = await db.lock(LOCK, { ttl: TTL_MS, wait: 0 }).catch((error: unknown) => {
    if (!(error instanceof CoppiceError)) throw error
    // The lock's name is valid, so this error means that the group does not support locks.
    if (error.code === 'INVALID_ARGUMENT') return undefined
    if (error.code !== 'LOCK_BUSY') throw error
    throw new ExitError(
      EXIT.conditionNotMet,
      `nothing was restarted: another "coppice restart" of this group is in progress, or was interrupted less than ${TTL_MS / 1_000} s ago`,
    )
  })
  if (lock === undefined) {
    note(
      'this group does not support locks, so concurrent restarts are not prevented: make sure that nobody else restarts its servers',
    )
    return work(new AbortController().signal)
  }
  try {
    return await work(lock.signal)
  } finally {
    // A lock that cannot be released now expires after its ttl.
    await lock.release().catch(() => undefined)
  }
}
