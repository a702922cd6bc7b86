// The entries of the list of locks, and how the locks of a semaphore are combined into one entry.
import type { Index, TextPort } from '@coppice/protocol'
import { decodeLock } from '../../core/store/locks/lock-record.ts'
import { parsePermit, QUEUE_SUFFIX, SWEEPER } from '../../core/wire/operations/permit-names.ts'
import type { RangeEntry } from '../../core/wire/replies/replies.ts'

/** A lock as the store sees it. */
export interface LockInfo {
  readonly name: string
  /**
   * The holder's fencing token, or 0 if the lock is free. A free lock is listed only if it has waiters or if its last
   * holder did not release it.
   */
  readonly token: Index
  /**
   * The time at which the current holder's lock expires, in ms of the log's elapsed time. After that time, the next
   * client that requests the lock gets it.
   */
  readonly expiry: number
  readonly waiters: number
  /** With the option `waiting`: the process names of the first ten waiters, in order. Absent if nobody waits. */
  readonly waiting?: readonly string[]
  /** The holder's description: the `owner` of a lock, or the `value` of a leader. */
  readonly owner: string
  /** Present if the entry is a semaphore. `token`, `expiry` and `owner` are then those of its oldest holder. */
  readonly semaphore?: SemaphoreInfo
}

/** The use of a semaphore. */
export interface SemaphoreInfo {
  /** The lowest limit that a holder has stated. */
  readonly limit: number
  /** The total weight of the holders. */
  readonly weight: number
  /** The locks of the held permits, oldest first. `releaseLock` takes their names. */
  readonly holders: readonly (LockInfo & { readonly weight: number })[]
}

export function lockInfoOf({ key, value }: RangeEntry, text: TextPort): LockInfo {
  const { fence: token, expiry, waiters, value: owner } = decodeLock(value)
  return { name: text.decode(key), token, expiry, waiters, owner: text.decode(owner) }
}

/** A permit is held if it and all earlier ones fit within the lowest of their limits. The others wait for room. */
export function semaphoreOf(permits: readonly LockInfo[]): SemaphoreInfo {
  let [weight, limit] = [0, Infinity]
  const holders = []
  for (const permit of [...permits].sort((a, b) => a.token - b.token)) {
    const share = parsePermit(permit.name)
    if (share === undefined || permit.token === 0 || permit.owner === SWEEPER) continue
    if (weight + share.weight > Math.min(limit, share.limit)) break
    weight += share.weight
    limit = Math.min(limit, share.limit)
    holders.push({ ...permit, weight: share.weight })
  }
  return { limit, weight, holders }
}

/** Replaces the locks of each semaphore whose name has the prefix by one entry. `locks` are ordered by name. */
export async function* withSemaphores<Lock extends LockInfo>(
  locks: AsyncIterable<Lock>,
  prefix = '',
): AsyncGenerator<Lock | LockInfo, void, undefined> {
  // The semaphores whose queue may still follow. There are several if one name begins with another.
  const open = new Map<string, LockInfo[]>()
  function* close(name: string, queued = 0): Generator<LockInfo> {
    const permits = open.get(name)!.filter(({ token }) => token !== 0)
    open.delete(name)
    const semaphore = semaphoreOf(permits)
    const { holders } = semaphore
    if (holders.length === 0) return
    const { token, expiry, owner } = holders[0]!
    yield { name, token, expiry, waiters: queued + permits.length - holders.length, owner, semaphore }
  }
  for await (const lock of locks) {
    for (const name of open.keys())
      if (lock.name > name + QUEUE_SUFFIX || !lock.name.startsWith(name)) yield* close(name)
    const name = parsePermit(lock.name)?.semaphore
    const ofQueue = lock.name.slice(0, -QUEUE_SUFFIX.length)
    if (name?.startsWith(prefix) === true)
      open
        .set(name, open.get(name) ?? [])
        .get(name)!
        .push(lock)
    else if (lock.name.endsWith(QUEUE_SUFFIX) && open.has(ofQueue)) yield* close(ofQueue, lock.waiters)
    else yield lock
  }
  for (const name of open.keys()) yield* close(name)
}
