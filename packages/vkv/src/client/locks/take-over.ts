// Takes over another process's lock with its token, or takes it away on behalf of an operator. Any client that knows
// the record of a holding can renew it and end it. The store distinguishes holders by the fencing token, which stays
// the same in a takeover.
import { CoppiceError, latestOf, type Index } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import { encodeRenew } from '../../core/wire/lock-operations.js'
import { decodeDone } from '../../core/wire/replies.js'
import { heldResourcesOf, closedError } from '../calls/held-resources.js'
import { Budget, type Options } from '../calls/budget.js'
import { checkOptions, KNOWN } from '../calls/known-options.js'
import { invalid, nameBytes, shown } from '../values/codecs.js'
import type { KvPorts } from '../ports.js'
import { HeldLock, type Holding } from './held-lock.js'
import { readLock } from './read-lock.js'

/** Errors: LOCK_LOST if the lock is not held with this token, and those of any call. */
export async function takeOver(
  clerk: ClerkLike,
  ports: KvPorts,
  { lock, ttlMs, what }: Omit<Holding, 'owner'>,
  token: Index,
  options: Options,
  value: Uint8Array | undefined,
): Promise<HeldLock> {
  checkToken(token)
  const budget = new Budget(clerk, ports, options)
  const found = (await readLock(clerk, lock, budget.next(what))).lock
  const sentAt = latestOf(clerk.clock)
  const isHeld = found.fence === token && !found.granted
  const renewal = encodeRenew(lock, found.owner, token, ttlMs, value)
  if (isHeld && decodeDone(await clerk.submit(renewal, budget.next(what)))) {
    const held = new HeldLock(clerk, ports, { lock, owner: found.owner, ttlMs, what }, token, 'own', sentAt)
    if (heldResourcesOf(clerk).closing) {
      await held.abandon()
      throw closedError(what)
    }
    if (held.valid) return held
  }
  const message = `${what} is not held with token ${token} any more`
  throw new CoppiceError(message, { code: 'LOCK_LOST', outcome: 'not-applied', ...budget.tried })
}

/** Options of `releaseLock`. */
export interface ReleaseOptions extends Options {
  /** Only if it is held with this token. */
  readonly token?: Index | undefined
}

/** Returns whether the lock was held. A client that acquires it meanwhile keeps it. */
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
  // This holding has ended whatever the reply is. A retry would affect the next holder, so there is none.
  await clerk.submit(encodeRenew(lock, owner, fence, 0), budget.next(what))
  return true
}

function checkToken(token: unknown): void {
  if (!Number.isSafeInteger(token) || (token as number) < 1)
    throw invalid(`token ${String(token)} is not a valid fencing token`)
}
