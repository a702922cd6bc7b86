// Takes over another process's lock by its fencing token, or releases it by force on behalf of an operator. Both are
// possible because any client that has read a lock's record can renew the lock or release it. The store distinguishes
// holders by the fencing token, which stays the same in a takeover.
import { CoppiceError, latestOf, type Index } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import { encodeRenew } from '../../core/wire/operations/lock-operations.ts'
import { decodeDone } from '../../core/wire/replies/replies.ts'
import { heldResourcesOf, closedError } from '../calls/held-resources.ts'
import { Budget, type Options } from '../calls/budget.ts'
import { checkOptions, KNOWN } from '../calls/known-options.ts'
import { invalid, nameBytes, shown } from '../values/codecs.ts'
import type { KvPorts } from '../ports.ts'
import { isIntegerFrom } from '../values/integers.ts'
import { HeldLock, type Holding } from './held-lock.ts'
import { readLock } from './read-lock.ts'

/** Errors: LOCK_LOST if the lock is not held with this token, and those of any call. */
export async function takeOver(
  clerk: ClerkLike,
  ports: KvPorts,
  { lock, ttlMs, what, suspend, value: ownValue }: Omit<Holding, 'owner'>,
  token: Index,
  options: Options,
): Promise<HeldLock> {
  checkToken(token)
  const budget = new Budget(clerk, ports, options)
  const found = (await readLock(clerk, lock, budget.next(what))).lock
  const sentAt = latestOf(clerk.clock)
  const isHeld = found.fence === token && !found.granted
  // A renewal with a value tells the store that the lock is no longer plain (rule G2).
  const value = ownValue ?? found.value
  const renewal = encodeRenew(lock, found.owner, token, ttlMs, value)
  if (isHeld && decodeDone(await clerk.submit(renewal, budget.next(what)))) {
    const held = new HeldLock(clerk, ports, { lock, owner: found.owner, ttlMs, what, value }, token, 'own', sentAt)
    if (heldResourcesOf(clerk).closing) {
      await held.abandon()
      throw closedError(what)
    }
    if (held.handOut(suspend)) return held
  }
  const message = `${what} is not held with token ${token} any more`
  throw new CoppiceError(message, { code: 'LOCK_LOST', outcome: 'not-applied', ...budget.tried })
}

/** Options of `releaseLock`. */
export interface ReleaseOptions extends Options {
  /** Releases the lock only if it is held with this fencing token. */
  readonly token?: Index
}

/**
 * Releases a lock by force, and returns whether it was held. If another client acquires the lock during this call, that
 * client keeps it.
 */
export async function releaseLock(
  clerk: ClerkLike,
  ports: KvPorts,
  name: string | Uint8Array,
  options: ReleaseOptions = {},
): Promise<boolean> {
  checkOptions(options, KNOWN.releaseLock, 'releaseLock')
  if (options.token !== undefined) checkToken(options.token)
  const lock = nameBytes(name, 'lock name', ports.text)
  const what = `lock ${shown(lock, ports.text)}`
  const budget = new Budget(clerk, ports, options)
  const { fence, owner } = (await readLock(clerk, lock, budget.next(what))).lock
  if (fence === 0 || (options.token !== undefined && options.token !== fence)) return false
  // The reply is ignored, because the holder that was read above no longer has the lock in either case. Trying again
  // would take the lock from the next holder.
  await clerk.submit(encodeRenew(lock, owner, fence, 0), budget.next(what))
  return true
}

function checkToken(token: unknown): void {
  if (!isIntegerFrom(1, token)) throw invalid(`token ${String(token)} is not a valid fencing token`)
}
