// The merge that a store performs since state machine version vkv/7. It parses and merges only the members that a patch
// touches, and splices the result into the stored text.
import type { Delta } from '../delta.ts'
import { spend } from '../effort.ts'
import type { Json } from '../elements/element.ts'
import type { MergeType } from '../merge-type.ts'
import { MemberIndex } from './member-index.ts'
import { carryTexts, withoutValidTexts } from './parsed-texts.ts'
import { diff, isNested, NO_CHANGE, patched, type PatchLimits } from './patch.ts'
import { promoted } from './reconcile.ts'
import { type IndexedText, patchText, touchedJson } from './stored-text.ts'
import { readJson } from './read-json.ts'

/** The input of `mergePatch`. */
export interface PatchMerge {
  readonly type: MergeType
  /** The stored texts of the common ancestor and of the store's value. */
  readonly ancestor: IndexedText
  readonly current: IndexedText
  /** The parsed patch from the ancestor to the client's value. */
  readonly patch: Json
  /** Whether the client has never seen a value of the key, so that its writes count as the newest. */
  readonly isFirst: boolean
  readonly limits: PatchLimits
}

/** The result of `mergePatch`. */
export interface PatchResult {
  /** The delta from the store's text to the text of the merged value. */
  readonly splice: Delta
  /** The index of the merged text. */
  readonly index: MemberIndex
  /** The patch from the store's value to the merged one. */
  readonly forward: string
  /** The delta from the merged text back to the store's text. */
  readonly reverse: Delta
  /** The patch from the client's value to the merged value, limited to the members that the client has changed. */
  readonly correction: string
  /** Whether the client's value with `correction` applied is the whole merged value. */
  readonly isComplete: boolean
}

/**
 * Merges a patch into a stored text. Returns undefined if the patch changes nothing in the ancestor.
 * Throws a MergeError for an invalid patch and for a conflict.
 */
export function mergePatch({ type, ancestor, current, patch, isFirst, limits }: PatchMerge): PatchResult | undefined {
  const isAlone = ancestor === current
  spend(ancestor.length + (isAlone ? 0 : current.length))
  const lca = type.fromJson(touchedJson(type, ancestor, patch))
  const incoming = patched(type, lca, patch, limits)
  if (type.equals(lca, incoming)) return undefined
  const present = isAlone ? lca : type.fromJson(touchedJson(type, current, patch))
  const merged = isAlone
    ? incoming
    : type.merge(lca, present, isFirst ? promoted(type, lca, present, incoming) : incoming)
  // Validate the result. The merge of a custom type can produce a value that the type itself rejects, and nobody could
  // read the key after that.
  if (!isAlone) type.fromJson(type.toJson(withoutValidTexts(type, merged), 'short'))
  const forward = diff(type, present, merged)
  const change = readJson(forward)
  const all: Delta = [[0, current.length]]
  const { splice, reverse } =
    forward === NO_CHANGE ? { splice: all, reverse: all } : patchText(type, current, change, [present, merged])
  const before = current.index ?? new MemberIndex()
  const index = before.moved(splice)
  index.replacedChars = carryTexts(type, before, index, change, merged)
  return {
    splice,
    index,
    reverse,
    forward,
    correction: diff(type, incoming, merged),
    isComplete: isAlone || !isNested(patch),
  }
}
