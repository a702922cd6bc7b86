// Moves the local edits of a working copy from the base on which they were made to a newer value of the store.
import { MergeError } from '../../errors.ts'
import type { MergeType, Stamps } from '../../merge-type.ts'
import { asEditOf, realigned, renamedSteps } from '../../migration/align.ts'
import { renamed } from '../../migration/element-ids.ts'
import { renamingTo } from '../../migration/pairing.ts'
import { replacedIds, withholdUnstable } from '../../migration/unstable.ts'
import { promoted, type Superseded, supersededEdits } from '../../structure/reconcile.ts'
import {
  type Base,
  combined,
  type CopyState,
  derived,
  detached,
  isUndoStep,
  type Link,
  rewritten,
  sized,
  unstableIn,
} from '../copy/copy-state.ts'

/** A three-way merge that moves the locally edited value `mine` from the old base `from` to the new base `to`. */
type MergeLink = (from: unknown, to: unknown, mine: unknown) => unknown

/**
 * Moves a copy to the new base `to`. The first `taken` links (steps of local edits) are removed, because they were
 * merged or discarded. Each later link is merged with `to`. Throws a MergeError if a link conflicts with `to`.
 */
export function rebased(
  type: MergeType,
  state: CopyState,
  taken: number,
  to: Base,
  stamps: Stamps,
  merge: MergeLink = type.merge.bind(type),
): CopyState {
  const remaining = without(state, taken)
  if (remaining.links.length === 0 || type.equals(remaining.base.value, to.value)) return { ...remaining, base: to }
  const { base: from, links: rest } =
    remaining.base.isMigrated === true ? alignedWith(type, remaining, to, stamps) : remaining
  const links: Link[] = []
  for (const [i, link] of rest.entries()) {
    // If the copy had never seen the key, its writes count as the newest. The store applies the same rule.
    const mine = from.version === 0 ? promoted(type, from.value, to.value, link.value) : link.value
    const isMigrated = from.isMigrated === true || hasUnstable(link)
    const withheld = isMigrated
      ? withholdUnstable(type, [from.value, mine], to.value, unstableIn(from, link))
      : undefined
    const ancestor = withheld === undefined ? from.value : withheld.ancestor
    try {
      const value = merge(ancestor, to.value, mine)
      links.push({
        ...link,
        ...derived(type, links.at(-1) ?? to, value),
        isStale: link.isRead,
        superseded: combined(link.superseded, withheld?.superseded, supersededEdits(type, ancestor, link.value, value)),
        unstable: withheld?.unstable,
      })
    } catch (error) {
      // If only an intermediate edit conflicts, and a later edit removes the conflict, drop the intermediate link. That
      // loses only one step of the undo history.
      if (!(error instanceof MergeError) || !isUndoStep(rest, i, undefined)) throw error
    }
  }
  return { ...remaining, base: to, links }
}

/**
 * Like `rebased`, but does not throw on a conflict. If a remaining local edit conflicts with `to`, all remaining edits
 * keep the base that they were made on, and the next sync reports the conflict.
 */
export function settled(type: MergeType, state: CopyState, taken: number, to: Base, stamps: Stamps): CopyState {
  try {
    return rebased(type, state, taken, to, stamps)
  } catch (error) {
    if (!(error instanceof MergeError)) throw error
    const { base, links, superseded } = without(state, taken)
    return {
      base: detached(base, { ...to, isMigrated: base.isMigrated ?? to.isMigrated, unstable: base.unstable }),
      links: links.map((link) => ({ ...link, isStale: link.isRead })),
      superseded,
    }
  }
}

/** Makes the first `taken` links part of the base. */
function without({ base, links, superseded }: CopyState, taken: number): CopyState {
  const last = links[taken - 1]
  return {
    base: last === undefined ? base : { ...base, value: last.value, size: last.size },
    links: links.slice(taken),
    superseded: combined(superseded, last?.superseded),
  }
}

export function hasUnstable({ unstable = [] }: Link): boolean {
  return unstable.length > 0
}

/**
 * Prepares a copy for a merge with `to` if they were migrated separately: the base and the local edits take the ids that
 * their characters and list elements have in `to`.
 */
export function alignedWith(type: MergeType, state: CopyState, to: Base, stamps: Stamps): CopyState {
  const { base } = state
  if (type.equals(base.value, to.value)) return state
  // After a restore, the store may have been migrated a second time.
  const renaming = (base.isMigrated ?? base.isLost) ? renamingTo(type, to.value, base.value, false) : new Map()
  if (base.isMigrated !== true && renaming.size === 0) return state
  const value = realigned(type, to.value, renamed(type, base.value, renaming), stamps)
  const unstable = renamedSteps(base.unstable ?? [], renaming)
  return rewritten(type, state, { ...base, ...sized(type, value), unstable }, (previous, link) => {
    // In a copy that 0.3.0 has migrated, an edited element has a new id, and there is no list of unstable ids.
    const own = renamed(type, link.value, renamingTo(type, base.value, link.value, true))
    return {
      value: asEditOf(type, previous, renamed(type, own, renaming), stamps),
      unstable: renamedSteps(link.unstable ?? replacedIds(type, [base.value, own]), renaming),
    }
  })
}

/** Lists the edits of the first link, which the store has merged, that are not in the store's value `merged`. */
export function supersededInStore(
  type: MergeType,
  { base, links }: CopyState,
  merged: Base,
  stamps: Stamps,
): Superseded[] {
  if (base.isMigrated !== true) return supersededEdits(type, base.value, links[0]!.value, merged.value)
  // The link was sent before the migration. It is aligned first, because the store has its new elements too.
  const backwards = { base: without({ base, links }, 1).base, links: [{ ...base, weight: 0 }] }
  const aligned = alignedWith(type, backwards, merged, stamps)
  return supersededEdits(type, aligned.links[0]!.value, aligned.base.value, merged.value)
}
