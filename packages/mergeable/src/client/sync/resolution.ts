// Handles the cases in which a copy cannot simply adopt the store's value: a conflict, a deleted key and a restored
// store. For each case, this file builds the outcome that describes it, and the state to which `resolve` moves the
// copy.
import type { MergeType, Stamps } from '../../merge-type.ts'
import {
  type Contradiction,
  mergeWithoutAncestor,
  mergeYielding,
  type OneSided,
  oneSidedParts,
  type Superseded,
  supersededEdits,
} from '../../structure/reconcile.ts'
import { type CopyEntry, type Remote } from '../copy/copy-entry.ts'
import {
  type Base,
  combined,
  type CopyState,
  derived,
  essentialLinks,
  latestOf,
  plainHead,
  unstableIn,
} from '../copy/copy-state.ts'
import type { SyncOutcome } from './outcomes.ts'
import { alignedWith, rebased } from './rebase.ts'
import { baseOf } from '../copy/retype.ts'

/** Lists the conflicts between the copy and the store's value, and keeps that value for `resolve`. */
export function conflictsWith(entry: CopyEntry, remote: Remote, stamps: Stamps): readonly Contradiction[] {
  const { type } = entry
  const theirs = baseOf(entry, remote)
  const state = alignedWith(type, entry.state, theirs, stamps)
  const listed = (mine: unknown) => mergeYielding(type, state.base.value, theirs.value, mine).contradictions
  const head = listed((plainHead(state) ?? latestOf(state)).value)
  const reported = head.length > 0 ? head : listed(latestOf(state).value)
  entry.theirs = { ...remote, reported }
  return reported
}

export function deletedOutcome(entry: CopyEntry, remote: Remote): SyncOutcome {
  entry.theirs = { ...remote, reported: [] }
  return { deleted: true }
}

export function restoredOutcome(entry: CopyEntry, remote: Remote, stamps: Stamps): SyncOutcome {
  const theirs = baseOf(entry, remote)
  const { base } = alignedWith(entry.type, { base: entry.state.base, links: [] }, theirs, stamps)
  const { contradictions, oneSided } = recovery(entry.type, base, theirs)
  entry.theirs = { ...remote, isRestored: true, reported: contradictions }
  return {
    restored: {
      theirs: entry.type.view(theirs.value),
      conflicts: contradictions,
      ...(oneSided.length > 0 && { oneSided }),
    },
  }
}

/** Merges `lost`, a value that the store had before it was restored, into the store's current value `theirs`. */
function recovery(
  type: MergeType,
  lost: Base,
  theirs: Base,
): ReturnType<typeof mergeWithoutAncestor> & { readonly oneSided: readonly OneSided[] } {
  // If the copy has seen the store's present version before, nobody has written since the restore, and that version is
  // the common ancestor.
  const stamp = theirs.revision?.stamp
  if (stamp !== undefined && lost.stamps?.includes(stamp) === true)
    return { ancestor: theirs.value, merged: lost.value, contradictions: [], oneSided: [] }
  const oneSided = theirs.version === 0 ? [] : oneSidedParts(type, theirs.value, lost.value)
  return { ...mergeWithoutAncestor(type, theirs.value, lost.value), oneSided }
}

/**
 * Returns the copy's state after `resolve`. If a local edit is dropped in a conflict that the application was never
 * told about, the edit is listed as superseded.
 */
export function resolved(entry: CopyEntry, remote: NonNullable<CopyEntry['theirs']>, stamps: Stamps): CopyState {
  const { type } = entry
  const theirs = baseOf(entry, remote)
  const state = alignedWith(type, { ...entry.state, links: essentialLinks(entry.state) }, theirs, stamps)
  if (theirs.version === 0 && !remote.isRestored) {
    const links = state.links.map((link) => ({ ...link, isStale: link.isRead, unstable: unstableIn(state.base, link) }))
    return { base: theirs, links, superseded: state.superseded }
  }
  const reported = new Set(remote.reported.map((each) => JSON.stringify(each)))
  const unreported: Superseded[] = []
  const rebaseOn = (to: Base): CopyState =>
    rebased(type, state, 0, to, stamps, (...three) => {
      const { merged, contradictions } = mergeYielding(type, ...three)
      for (const each of contradictions)
        if (!reported.has(JSON.stringify(each)))
          unreported.push({ path: each.path, reason: 'conflict', mine: each.mine ?? null })
      return merged
    })
  if (!remote.isRestored) {
    const next = rebaseOn(theirs)
    return { ...next, superseded: combined(next.superseded, unreported) }
  }
  const { ancestor, merged, contradictions, oneSided } = recovery(type, state.base, theirs)
  const recovered = derived(type, theirs, merged)
  const next = rebaseOn({ ...recovered, version: undefined })
  const returned = (oneSided.length === 0 ? [] : oneSidedParts(type, merged, state.base.value))
    .filter(({ onlyIn }) => onlyIn === 'store')
    .map(({ path, value }): Superseded => ({ path, reason: 'restored', mine: { removed: value } }))
  const superseded = combined(
    next.superseded,
    supersededEdits(type, ancestor, state.base.value, merged),
    returned,
    contradictions.map(({ path, mine = null }): Superseded => ({ path, reason: 'conflict', mine })),
    unreported,
  )
  if (recovered.weight === 0) return { base: theirs, links: next.links, superseded }
  return { base: theirs, links: [recovered, ...next.links], recovered, superseded }
}
