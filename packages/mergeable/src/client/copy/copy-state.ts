// The state of a working copy as an immutable value: the last known value of the store, and the edits
// that were made on top of it, oldest first. Successive values share their unchanged parts.
import { type MergeType, storedText } from '../../merge-type.ts'
import type { Revision, StoredType } from '../../operation.ts'
import { applyPatch, diff, measure } from '../../structure/patch.ts'
import type { Superseded } from '../../structure/reconcile.ts'
import { keyedContainerOf, type Step, traitsOf } from '../../structure/traits.ts'
import { CopiesError } from '../copies-error.ts'
import { MAX_UNDO_STEPS, MAX_UNSENT_CHARS, MAX_VALUE_CHARS } from '../limits.ts'

export interface Sized {
  readonly value: unknown
  /** The approximate length of the value's stored text. */
  readonly size: number
}

/** Describes how a copy's base (the value on which its local edits were made) relates to the value in the store. */
export interface Origin {
  /**
   * The version of the key at which the store has exactly this value. It is 0 for a missing key, and undefined if no
   * version has this value.
   */
  readonly version: number | undefined
  /** The newest revision of the key whose changes are included in this value. */
  readonly revision?: Revision | undefined
  /** The history checksums (`Revision.stamp`) of `revision` and of recent earlier revisions, oldest first. */
  readonly stamps?: readonly number[] | undefined
  /** Set if this value was migrated from an older type version that the store still has. It names that older type. */
  readonly storedAs?: StoredType | undefined
  /**
   * True if the value was migrated on this device, so that the ids of its characters and list elements can differ from
   * those in the store.
   */
  readonly isMigrated?: boolean | undefined
  /** The keys and ids of a migrated value that depend on positions, and can stand for other elements in the store. */
  readonly unstable?: readonly Step[] | undefined
  /** True if an older release saved this value, and the value has not been compared with the store's value since. */
  readonly isUnverified?: boolean | undefined
  /** Set if the store was restored to a state that does not include this value. */
  readonly isLost?: boolean | undefined
}

/** The value on which a working copy's local edits were made, usually the last known value of the store. */
export interface Base extends Sized, Origin {}

/** The metadata of a link, which is one step in a copy's chain of local edits. */
export interface LinkMarks {
  /** The id of the transaction, if the link is part of one. */
  readonly txn?: string | undefined
  /** Whether the transaction depends on the value that it read from this copy. */
  readonly isRead?: boolean | undefined
  /** Whether another copy has changed the value that the transaction read. */
  readonly isStale?: boolean | undefined
  /**
   * The local edits, up to and including this step, that lost against concurrent changes during a pull. Undoing this
   * step also discards this list.
   */
  readonly superseded?: readonly Superseded[] | undefined
  /**
   * The keys and ids that this step or an earlier one changes, and whose identity a migration could not keep. The store
   * knows nothing of them, so it merges this step only if the key still has the base's version.
   */
  readonly unstable?: readonly Step[] | undefined
}

/**
 * A link is one step in a copy's chain of local edits. It holds the value after one edit, or after one transaction's
 * edits of this copy.
 */
export interface Link extends Sized, LinkMarks {
  /** The number of characters in this step's value that it does not share with the preceding value. */
  readonly weight: number
  /** Whether the step was loaded from the storage, and not made by this process. */
  readonly isLoaded?: boolean | undefined
}

/**
 * Records that the copy's oldest unmerged edit was sent to the store, and that the store's answer is still outstanding
 * or will never be known.
 */
export interface Sent {
  /** The keys of all copies in the request. */
  readonly keys: readonly string[]
  readonly txn?: string | undefined
  readonly isUnknown?: boolean | undefined
  /** Whether it is a duplicate of the workspace that may have sent the edit. */
  readonly isDuplicate?: boolean | undefined
}

export interface CopyState {
  readonly base: Base
  readonly links: readonly Link[]
  readonly sent?: Sent | undefined
  /**
   * Local edits that lost against concurrent changes and that no sync has reported yet. Further such edits are listed
   * in each link's own `superseded`.
   */
  readonly superseded?: readonly Superseded[] | undefined
  /**
   * Set after `resolve` has handled a restored store. It holds the base with the lost data merged back in, and the
   * first local edit includes that data. The store merges that edit only if the key still has the base's version,
   * because otherwise another copy may already have merged the same lost data.
   */
  readonly recovered?: Sized | undefined
}

export function sized(type: MergeType, value: unknown): Sized {
  return { value, size: storedText(type, value).length }
}

/**
 * Returns `value` with its size and with its weight, which measures how much it differs from `from`. The weight is 0 if
 * and only if the two values are equal.
 */
export function derived(type: MergeType, from: Sized, value: unknown): Link {
  const { added, removed } = measure(type, from.value, value)
  return { value, size: from.size + added - removed, weight: added === 0 ? Math.min(removed, 1) : added }
}

/** Returns a value that equals `value` and shares its unchanged parts with `from`. */
export function sharing(type: MergeType, from: unknown, value: unknown): unknown {
  if ((keyedContainerOf(type) ?? traitsOf(type).chunked) === undefined || from === type.empty) return value
  return applyPatch(type, from, diff(type, from, value))
}

export function missing(type: MergeType): Base {
  return { ...sized(type, type.empty), version: 0 }
}

/** Returns a base that does not correspond to any version in the store, but includes the same revision as `origin`. */
export function detached({ value, size }: Sized, { revision, stamps, isLost, isMigrated, unstable }: Origin): Base {
  return { value, size, version: undefined, revision, stamps, isLost, isMigrated, unstable }
}

/** The value that the application sees. */
export function latestOf({ base, links }: CopyState): Sized {
  return links.at(-1) ?? base
}

/** The total weight of each array of links that `appended` has returned last for a copy. */
const totalWeights = new WeakMap<readonly Link[], number>()

/**
 * Returns the state with one more local edit. Throws TOO_LARGE if the value or the unsent changes would exceed their
 * limit.
 */
export function appended(state: CopyState, link: Link): CopyState {
  if (link.size > MAX_VALUE_CHARS && link.size > latestOf(state).size)
    throw new CopiesError('TOO_LARGE', `a value of ${link.size} characters is above the limit of ${MAX_VALUE_CHARS}`)
  const { superseded, unstable } = state.links.at(-1) ?? {}
  // This runs for every keystroke. Links that are built by spreading differ in their shape, and are slow to read.
  const { value, size, txn, isRead, isStale } = link
  const links = state.links.concat([{ value, size, weight: link.weight, txn, isRead, isStale, superseded, unstable }])
  let weight = link.weight + (totalWeights.get(state.links) ?? state.links.reduce((sum, each) => sum + each.weight, 0))
  while (links.length > MAX_UNDO_STEPS || weight > MAX_UNSENT_CHARS) {
    // Combine the oldest two edits that have no transaction between them.
    const at = links.findIndex((_, i) => isUndoStep(links, i, state.sent))
    if (at < 0) break
    weight -= links[at]!.weight
    if (at === 0) links.shift()
    else links.splice(at, 1)
  }
  if (weight > MAX_UNSENT_CHARS)
    throw new CopiesError(
      'TOO_LARGE',
      `unsent transactions have changed ${weight} characters of one copy, which is above the limit; sync first`,
    )
  totalWeights.delete(state.links)
  totalWeights.set(links, weight)
  return { ...state, links }
}

/** Returns the keys and ids whose changes by `link` are merged only if nobody else has changed them. */
export function unstableIn(base: Origin, link: LinkMarks): readonly Step[] {
  return [...(base.unstable ?? []), ...(link.unstable ?? [])]
}

export function isPlain(link: Link): boolean {
  return link.txn === undefined
}

/**
 * Whether `links[i]` is needed only for `undo`. That is the case if the next link includes its edits and both will be
 * sent in the same request.
 */
export function isUndoStep(links: readonly Link[], i: number, sent: Sent | undefined): boolean {
  return (i > 0 || sent === undefined) && i + 1 < links.length && isPlain(links[i]!) && isPlain(links[i + 1]!)
}

/** Returns the steps of the edit chain that must be saved, leaving out the steps that exist only for `undo`. */
export function essentialLinks({ links, sent }: CopyState): readonly Link[] {
  return links.filter((_, i) => !isUndoStep(links, i, sent))
}

/**
 * Returns the last step of the edit chain before the first transaction. That step includes all edits that can be sent
 * now.
 */
export function plainHead(state: CopyState): Link | undefined {
  return state.links[plainLength(state) - 1]
}

/** Combines all edits before the first transaction into one step of the edit chain. */
export function joinedHead(state: CopyState): CopyState {
  const length = plainLength(state)
  return length < 2 ? state : { ...state, links: state.links.slice(length - 1) }
}

function plainLength({ links }: CopyState): number {
  const end = links.findIndex((link) => !isPlain(link))
  return end < 0 ? links.length : end
}

/** Concatenates lists of superseded edits, and removes duplicates. Returns undefined if all lists are empty. */
export function combined(...lists: (readonly Superseded[] | undefined)[]): readonly Superseded[] | undefined {
  const given = lists.filter((list) => list !== undefined && list.length > 0) as (readonly Superseded[])[]
  return given.length < 2 ? given[0] : [...new Map(given.flat().map((each) => [JSON.stringify(each), each])).values()]
}

/** Returns all local edits that lost against concurrent changes and that no sync has reported yet. */
export function unreported(state: CopyState): readonly Superseded[] | undefined {
  return combined(state.superseded, ...essentialLinks(state).map((link) => link.superseded))
}

/**
 * Returns the state on the base `base`, which stands for the same value as the present base, with each step rewritten by
 * `change`. `previous` is the new value of the preceding step. The undo history is dropped.
 */
export function rewritten(
  type: MergeType,
  state: CopyState,
  base: Base,
  change: (previous: unknown, link: LinkMarks & Sized) => LinkMarks & { readonly value: unknown },
): CopyState {
  let previous: Sized = base
  const next = (link: LinkMarks & Sized): Link => {
    const { value, ...marks } = change(previous.value, link)
    const result = { ...link, ...marks, ...derived(type, previous, sharing(type, previous.value, value)) }
    previous = result
    return result
  }
  const recovered = state.recovered && next(state.recovered)
  const links = essentialLinks(state).map(next)
  // The first step includes the recovered data, so its weight is measured from the base.
  if (recovered !== undefined && links.length > 0) links[0] = { ...links[0]!, ...derived(type, base, links[0]!.value) }
  return { ...state, base, links, recovered }
}
