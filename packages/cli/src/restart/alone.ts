// Lets one rolling restart of a group run at a time, by a lock of the store. Two that each see a
// whole cluster would end two of its members at once.
import { CoppiceError } from '@coppice/protocol'
import { CliError, EXIT } from '@coppice/server/internal/base'
import type { Db } from '@coppice/vkv'
import { note } from '../base/output.js'

const LOCK = 'coppice/restart'
/** Longer than a failover, so that a member that dies meanwhile does not end the holding, ms. */
const TTL_MS = 30_000

/**
 * Runs `work` unless another restart is under way (exit code 4); its signal says that the lock was
 * lost: nothing more may be begun. A group with a machine of its own has no locks: there each step still
 * waits until the cluster is whole.
 */
export async function alone<T>(db: Db, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const lock = await db.lock(LOCK, { ttl: TTL_MS, wait: 0 }).catch((error: unknown) => {
    if (!(error instanceof CoppiceError)) throw error
    // Nothing is wrong with this name: it is the group that knows no locks.
    if (error.code === 'INVALID_ARGUMENT') return undefined
    if (error.code !== 'LOCK_BUSY') throw error
    throw new CliError(
      EXIT.conditionNotMet,
      `nothing was restarted: another "coppice restart" of this group is under way, or was ended less than ${TTL_MS / 1_000} s ago`,
    )
  })
  if (lock === undefined) {
    note('this group has no locks: see to it that nobody else restarts its servers meanwhile')
    return work(new AbortController().signal)
  }
  try {
    return await work(lock.signal)
  } finally {
    // What cannot be released now is free after its ttl.
    await lock.release().catch(() => undefined)
  }
}
