// Moves a group to vkv/7 before a working copy's first merge. A group changes its version only when an
// operation needs it, and that first merge does not: it must also work with servers of an older release.
// Without this step, a group that has merged under vkv/6 would keep the old merge rules forever.
import type { ClerkLike } from '@coppice/clerk/core'
import { CoppiceError, EMPTY_BYTES } from '@coppice/protocol'
import { encodeMerge, type MergeStep } from '../../core/wire/merge-operations.js'
import type { Budget } from '../calls/budget.js'

/** The primary checks the versions of its members once a second, so a change takes at most about two. */
const ATTEMPTS = 15
const RETRY_MS = 200

/** `waited` means that the group did not change in time, so that later merges ask again without waiting. */
const groups = new WeakMap<ClerkLike, 'upgraded' | 'waited'>()

/** Resolves when the group has vkv/7, or when it seems to have a member that cannot change to it. */
export async function requestUpgrade(clerk: ClerkLike, { key, type }: MergeStep, budget: Budget): Promise<void> {
  const known = groups.get(clerk)
  if (known === 'upgraded') return
  // The stamp needs vkv/7, and no key has this version, so the operation changes nothing.
  const edit = { key, type, typeVersion: 0, rule: EMPTY_BYTES, ifVersion: Number.MAX_SAFE_INTEGER, stamp: 0 }
  const probe = encodeMerge([{ ...edit, lca: { version: 0 }, incoming: { value: EMPTY_BYTES } }])
  for (let attempt = known === 'waited' ? ATTEMPTS : 1; ; attempt++) {
    try {
      await clerk.submit(probe, budget.next('merge'))
      return void groups.set(clerk, 'upgraded')
    } catch (error) {
      if (!(error instanceof CoppiceError) || error.unsupported !== true) throw error
      // Most of a short timeout is left for the merge itself.
      const isLate = budget.deadline - clerk.clock.now() < 2 * RETRY_MS * attempt
      if (attempt >= ATTEMPTS || isLate) return void groups.set(clerk, 'waited')
      await budget.pause(RETRY_MS, 'merge')
    }
  }
}
