// The state of a working copy as an immutable value: the last known value of the store, and the edits
// that were made on top of it, oldest first. Successive values share their unchanged parts.
import { MergeError } from '../errors.js'
import { type MergeType, storedText } from '../merge-type.js'
import type { Revision, StoredType } from '../operation.js'
import { applyPatch, diff, measure } from '../structure/patch.js'
import { promoted, type Superseded, supersededEdits } from '../structure/reconcile.js'
import { keyedContainerOf } from '../structure/traits.js'
import { CopiesError } from './copies-error.js'
import { MAX_UNDO_STEPS, MAX_UNSENT_CHARS, MAX_VALUE_CHARS } from './limits.js'

export interface Sized {
  readonly value: unknown
  /** The approximate length of the value's stored text. */
  readonly size: number
}

/** The relation between a copy's base and the value in the store. */
export interface Origin {
  /** The version of the store that has this value. It is 0 for a missing key, and undefined if no version has it. */
  readonly version: number | undefined
  /** The newest revision of the store whose content the value includes. */
  readonly revision?: Revision | undefined
  /** The stamps of that revision and of recent ones before it, oldest first. */
  readonly stamps?: readonly number[] | undefined
  /** Set if the store has an older type version, from which the value was migrated. */
  readonly storedAs?: StoredType | undefined
  /** Set if the value was migrated here, so that its character ids differ from those in the store. */
  readonly isMigrated?: boolean | undefined
  /** Set if an older release has saved the value, until it has been compared with the store's. */
  readonly isUnverified?: boolean | undefined
  /** Set if the store was restored to a state that does not include this value. */
  readonly isLost?: boolean | undefined
}

/** The value that the edits were made on. */
export interface Base extends Sized, Origin {}

/** The fields of a link other than its value. */
export interface LinkMarks {
  /** The id of the transaction, if the link is part of one. */
  readonly txn?: string | undefined
  /** Whether the transaction depends on the value that it read from this copy. */
  readonly isRead?: boolean | undefined
  /** Whether another copy has changed the value that the transaction read. */
  readonly isStale?: boolean | undefined
  /** The edits up to this link that a pull has dropped. Undoing the link also discards this list. */
  readonly superseded?: readonly Superseded[] | undefined
}

/**
 * A link is one step in a copy's chain of local edits. It holds the value after one edit, or after one transaction's
 * edits of this copy.
 */
export interface Link extends Sized, LinkMarks {
  /** The characters that the link does not share with the value that it was derived from. */
  readonly weight: number
}

/** Marks that the first link was sent, and that its answer is outstanding or will never be known. */
export interface Sent {
  /** The keys of all copies in the request. */
  readonly keys: readonly string[]
  readonly txn?: string | undefined
  readonly isUnknown?: boolean | undefined
}

export interface CopyState {
  readonly base: Base
  readonly links: readonly Link[]
  readonly sent?: Sent | undefined
  /** Dropped edits that no sync has reported yet, other than those that a link lists. */
  readonly superseded?: readonly Superseded[] | undefined
  /**
   * Set after `resolve` has handled a restore: the base with the lost data merged in. The first link includes this
   * data. That link is merged only if the store still has the base's version, because otherwise another copy may
   * already have merged the same lost data.
   */
  readonly recovered?: Sized | undefined
}

export function sized(type: MergeType, value: unknown): Sized {
  return { value, size: storedText(type, value).length }
}

/** Measures a value by its difference from `from`. The weight is 0 exactly if the two are equal. */
export function derived(type: MergeType, from: Sized, value: unknown): Link {
  const { added, removed } = measure(type, from.value, value)
  return { value, size: from.size + added - removed, weight: added === 0 ? Math.min(removed, 1) : added }
}

/** Returns a value that equals `value` and shares its unchanged parts with `from`. */
export function sharing(type: MergeType, from: unknown, value: unknown): unknown {
  if (keyedContainerOf(type) === undefined || from === type.empty) return value
  return applyPatch(type, from, diff(type, from, value))
}

export function missing(type: MergeType): Base {
  return { ...sized(type, type.empty), version: 0 }
}

/** Returns a base that does not correspond to any version in the store, but includes the same revision as `origin`. */
export function detached({ value, size }: Sized, { revision, stamps, isLost, isMigrated }: Origin): Base {
  return { value, size, version: undefined, revision, stamps, isLost, isMigrated }
}

/** The value that the application sees. */
export function latestOf({ base, links }: CopyState): Sized {
  return links.at(-1) ?? base
}

/** Adds a link. Throws TOO_LARGE if that exceeds a limit. */
export function appended(state: CopyState, link: Link): CopyState {
  if (link.size > MAX_VALUE_CHARS && link.size > latestOf(state).size)
    throw new CopiesError('TOO_LARGE', `a value of ${link.size} characters is above the limit of ${MAX_VALUE_CHARS}`)
  const links = [...state.links, { ...link, superseded: state.links.at(-1)?.superseded }]
  let weight = links.reduce((sum, each) => sum + each.weight, 0)
  while (links.length > MAX_UNDO_STEPS || weight > MAX_UNSENT_CHARS) {
    // Combine the oldest two edits that have no transaction between them.
    const at = links.findIndex((_, i) => isUndoStep(links, i, state.sent))
    if (at < 0) break
    weight -= links[at]!.weight
    links.splice(at, 1)
  }
  if (weight > MAX_UNSENT_CHARS)
    throw new CopiesError(
      'TOO_LARGE',
      `unsent transactions have changed ${weight} characters of one copy, which is above the limit; sync first`,
    )
  return { ...state, links }
}

export function isPlain(link: Link): boolean {
  return link.txn === undefined
}

/**
 * Whether this link is needed only for `undo`. That is so if the next link includes its edits and the two will be sent
 * together.
 */
function isUndoStep(links: readonly Link[], i: number, sent: Sent | undefined): boolean {
  return (i > 0 || sent === undefined) && i + 1 < links.length && isPlain(links[i]!) && isPlain(links[i + 1]!)
}

/** The links without the undo history, which is not saved. */
export function essentialLinks({ links, sent }: CopyState): readonly Link[] {
  return links.filter((_, i) => !isUndoStep(links, i, sent))
}

/** The last link before the first transaction. It includes all edits that can be sent now. */
export function plainHead(state: CopyState): Link | undefined {
  return state.links[plainLength(state) - 1]
}

/** Combines the edits before the first transaction into one link. */
export function joinedHead(state: CopyState): CopyState {
  const length = plainLength(state)
  return length < 2 ? state : { ...state, links: state.links.slice(length - 1) }
}

function plainLength({ links }: CopyState): number {
  const end = links.findIndex((link) => !isPlain(link))
  return end < 0 ? links.length : end
}

/** Concatenates lists of dropped edits without duplicates. Returns undefined if there are none. */
export function combined(...lists: (readonly Superseded[] | undefined)[]): readonly Superseded[] | undefined {
  const given = lists.filter((list) => list !== undefined && list.length > 0) as (readonly Superseded[])[]
  return given.length < 2 ? given[0] : [...new Map(given.flat().map((each) => [JSON.stringify(each), each])).values()]
}

/** All dropped edits that no sync has reported yet. */
export function unreported(state: CopyState): readonly Superseded[] | undefined {
  return combined(state.superseded, ...essentialLinks(state).map((link) => link.superseded))
}

/** Merges one link's value into a new base. */
export type MergeLink = (from: unknown, to: unknown, mine: unknown) => unknown

/**
 * Moves a copy to the new base `to`. The first `taken` links are removed, because they were merged or
 * given up, and the later ones are merged into `to`. Throws a MergeError if one conflicts with it.
 */
export function rebased(
  type: MergeType,
  state: CopyState,
  taken: number,
  to: Base,
  merge: MergeLink = type.merge.bind(type),
): CopyState {
  const from = taken === 0 ? state.base : state.links[taken - 1]!
  const rest = state.links.slice(taken)
  const superseded = combined(state.superseded, state.links[taken - 1]?.superseded)
  if (rest.length === 0 || type.equals(from.value, to.value)) return { base: to, links: rest, superseded }
  const links: Link[] = []
  for (const [i, link] of rest.entries()) {
    // If the copy had never seen the key, its writes count as the newest. The store applies the same rule.
    const mine = state.base.version === 0 ? promoted(type, from.value, to.value, link.value) : link.value
    try {
      const value = merge(from.value, to.value, mine)
      const lost = combined(link.superseded, supersededEdits(type, from.value, link.value, value))
      links.push({ ...link, ...derived(type, links.at(-1) ?? to, value), isStale: link.isRead, superseded: lost })
    } catch (error) {
      // If only an intermediate edit conflicts, and a later edit removes the conflict, drop the intermediate link. That
      // loses only one step of the undo history.
      if (!(error instanceof MergeError) || !isUndoStep(rest, i, undefined)) throw error
    }
  }
  return { base: to, links, superseded }
}

/**
 * Like `rebased`, but never throws. If a link conflicts with `to`, all links stay on the value that they
 * were made on, and the next sync reports the conflict.
 */
export function settled(type: MergeType, state: CopyState, taken: number, to: Base): CopyState {
  try {
    return rebased(type, state, taken, to)
  } catch (error) {
    if (!(error instanceof MergeError)) throw error
    return {
      base: detached(taken === 0 ? state.base : state.links[taken - 1]!, to),
      links: state.links.slice(taken).map((link) => ({ ...link, isStale: link.isRead })),
      superseded: combined(state.superseded, state.links[taken - 1]?.superseded),
    }
  }
}
