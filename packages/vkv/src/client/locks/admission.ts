// The part that a call for locks or a permit takes in a drain.
import { drainOf, type ClerkLike } from '@coppice/clerk/core'
import type { HeldLock } from './held-lock.ts'
import { isEndless, type WaitOptions } from './wait-rules.ts'

/**
 * Runs an acquisition. A drain waits for it, unless its wait has no end. Such a wait fails with CLOSED when the work to
 * which it might belong has ended.
 */
export async function admitted<Held extends HeldLock | HeldLock[]>(
  clerk: ClerkLike,
  what: string,
  options: WaitOptions,
  acquire: () => Promise<Held>,
): Promise<Held> {
  const drain = drainOf(clerk)
  drain.admit(what)
  if (!isEndless(options)) return await drain.run(acquire)
  const held = await acquire()
  if (drain.admits) return held
  giveBackUnused([...new Set<HeldLock>([held].flat() as HeldLock[])])
  throw drain.error(what)
}

/**
 * Gives up locks under which nothing was done, without waiting. The next holder must still learn that an earlier one
 * has left its work incomplete. A lock that cannot be given up expires.
 */
export function giveBackUnused(locks: readonly HeldLock[]): void {
  for (const lock of locks.toReversed())
    (lock.taken === 'free' ? lock.release() : lock.abandon()).catch(() => undefined)
}
