// Before vkv/11, a write whose condition omits a generated default takes several requests. They share one place among the
// connection's writes (PROTOCOL 6, rule O3).
import { WriteSlot, type ClerkLike } from '@coppice/clerk/core'
import type { Budget } from '../../calls/budget.js'

/** Writes that keep their place run one at a time, so a larger burst could time out. */
const MAX_KEPT_PLACES = 100

interface Place {
  readonly slot: WriteSlot
  readonly isKept: boolean
  readonly hasNoEffect: (reply: Uint8Array) => boolean
}

/** The place of each such write, by its budget. */
export const places = new WeakMap<Budget, Place>()
const inProgress = new WeakMap<ClerkLike, number>()

export function keepingPlace<T>(
  clerk: ClerkLike,
  budget: Budget,
  hasNoEffect: Place['hasNoEffect'],
  write: () => Promise<T>,
): Promise<T> {
  const others = inProgress.get(clerk) ?? 0
  const slot = new WriteSlot(clerk, budget.ordered)
  inProgress.set(clerk, others + 1)
  places.set(budget, { slot, hasNoEffect, isKept: others < MAX_KEPT_PLACES && budget.ordered !== false })
  return write().finally(() => {
    inProgress.set(clerk, inProgress.get(clerk)! - 1)
    slot.release()
  })
}
