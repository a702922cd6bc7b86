// Upgrades a group to state machine version vkv/7 before a working copy's first merge. A group upgrades only when an
// operation needs the newer version. A first merge never needs vkv/7, because it must also work with servers of an
// older release. Without this explicit upgrade, a group that has merged under vkv/6 would therefore keep the old merge
// rules forever.
import type { ClerkLike } from '@coppice/clerk/core'
import { CoppiceError, EMPTY_BYTES } from '@coppice/protocol'
import { encodeMerge, type MergeStep } from '../../../core/wire/operations/merge-operations.js'
import type { Budget } from '../../calls/budget.js'

/** The primary checks the versions of its members once a second, so an upgrade takes at most about two seconds. */
const ATTEMPTS = 15
const RETRY_MS = 200

/**
 * The upgrade state of each clerk's group. `waited` means that the group did not upgrade in time. Each later merge then
 * requests the upgrade once, but does not wait for it.
 */
const groups = new WeakMap<ClerkLike, 'upgraded' | 'waited'>()

/** Resolves when the group runs vkv/7, or when it appears to have a member that does not support that version. */
export async function requestUpgrade(clerk: ClerkLike, { key, type }: MergeStep, budget: Budget): Promise<void> {
  const known = groups.get(clerk)
  if (known === 'upgraded') return
  // Build a dummy merge that triggers the upgrade, because its `stamp` field needs vkv/7. The merge changes no data,
  // because no key can match its `ifVersion`.
  const edit = { key, type, typeVersion: 0, rule: EMPTY_BYTES, ifVersion: Number.MAX_SAFE_INTEGER, stamp: 0 }
  const probe = encodeMerge([{ ...edit, lca: { version: 0 }, incoming: { value: EMPTY_BYTES } }])
  for (let attempt = known === 'waited' ? ATTEMPTS : 1; ; attempt++) {
    try {
      await clerk.submit(probe, budget.next('merge'))
      return void groups.set(clerk, 'upgraded')
    } catch (error) {
      if (!(error instanceof CoppiceError) || error.code !== 'INVALID_ARGUMENT') throw error
      // The cluster is held at an older release, or the merge itself is invalid and is about to be refused as well.
      if (error.unsupported !== true) return
      // If the timeout is short, stop waiting early, so that most of the time is left for the merge itself.
      const isLate = budget.deadline.leftMs < 2 * RETRY_MS * attempt
      if (attempt >= ATTEMPTS || isLate) return void groups.set(clerk, 'waited')
      await budget.pause(RETRY_MS, 'merge')
    }
  }
}
