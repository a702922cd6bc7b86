// Operations on two or three versions of a value that go beyond its type's merge: listing the edits
// that a merge has dropped, merging past conflicts, and merging without a known ancestor.
import { type Element, elementOf, type Json, jsonOf } from '../elements/element.ts'
import { longestIncreasing } from '../elements/increasing.ts'
import { keyOf } from '../elements/order.ts'
import { isOwnMergeError, type MergeError, type Path } from '../errors.ts'
import type { MergeType } from '../merge-type.ts'
import { withAllFields } from './evolve.ts'
import { type ReportLoss, type Step, type SupersededReason, traitsOf } from './traits.ts'

/** An edit of this copy that is not in the merged value. */
export interface Superseded {
  /** The location in the value: field names, keys and element ids, outermost first. */
  readonly path: readonly (string | number)[]
  /**
   * Why the edit was dropped.
   * - `overwritten`: a concurrent write has won.
   * - `deleted`: the key, element or vertex was deleted concurrently.
   * - `reordered`: a concurrent move has won.
   * - `conflict`: `resolve` took the store's side.
   * - `restored`: after a restore, `resolve` kept data that only the store had, which undoes any removal of that data
   * by this copy. `mine` is then `{ removed: data }`.
   * - `migrated`: the migration function ignores the edit, or could not keep the identity of an element that others
   * have changed too. For a removal, `mine` is `{ removed: data }`.
   */
  readonly reason: 'overwritten' | 'deleted' | 'reordered' | 'conflict' | 'restored' | 'migrated'
  /** This copy's value at `path` as JSON, or the element that the edit affected. */
  readonly mine: Json
  /** For a change of an element whose identity a migration could not keep, its value before the change. */
  readonly base?: Json
}

/** A location that both sides have changed in incompatible ways. The values are JSON. */
export interface Contradiction {
  /** The location in the value: field names, keys and element ids, outermost first. */
  readonly path: readonly (string | number)[]
  readonly why: string
  readonly base: Json | undefined
  readonly mine: Json | undefined
  readonly theirs: Json | undefined
  /** For a text, the words that conflict. `resolve` takes the store's side only in these regions. */
  readonly regions?: readonly { readonly base: string; readonly mine: string; readonly theirs: string }[]
}

/** Data that only one side has after a restore. That side has added it, or the other side has removed it. */
export interface OneSided {
  /** The location in the value: field names, keys and element ids, outermost first. */
  readonly path: readonly (string | number)[]
  readonly onlyIn: 'store' | 'copy'
  /** The data as JSON. For a set, a list or a shared text, it contains only the elements that the other side lacks. */
  readonly value: Json
}

/** Lists the changes from `base` to `mine` that are not in `merged`. */
export function supersededEdits(type: MergeType, base: unknown, mine: unknown, merged: unknown): Superseded[] {
  const found: Superseded[] = []
  const visit = (at: MergeType, before: unknown, after: unknown, result: unknown, path: Path): void => {
    if (after === result || (before !== undefined && at.equals(before, after))) return
    const report = (reason: SupersededReason, view: unknown): void =>
      void found.push({ path, reason, mine: jsonOfView(view, () => at.toJson(after)) })
    // The lost edit may be in a field that only another version of the application shows, so report all fields.
    if (result === undefined) return report('deleted', withAllFields(at).view(after))
    const from = before === undefined ? at.empty : before
    const { container, order, losses } = traitsOf(at)
    if (order !== undefined) reportLostMoves(order(from), order(after), order(result), report)
    if (!at.equals(from, after)) losses?.(from, after, result, report)
    container?.compare(from, after, (step, a, b) => {
      if (b !== undefined) visit(container.typeAt(step)!, a, b, container.get(result, step), [...path, step])
    })
  }
  visit(type, base, mine, merged, [])
  return found
}

/**
 * Returns a view as JSON. If the view of a custom type cannot be represented as JSON, returns the result of `stored()`
 * instead.
 */
export function jsonOfView(view: unknown, stored: () => Json): Json {
  try {
    return jsonOf(elementOf(view ?? null))
  } catch (error) {
    if (!isOwnMergeError(error)) throw error
    return stored()
  }
}

/**
 * Reports the moves of list elements that a merge has dropped. A move was dropped if the element is missing from
 * `merged`, or if `merged` reverses the order that the move created between the element and its new neighbour.
 */
function reportLostMoves(
  base: readonly Element[],
  mine: readonly Element[],
  merged: readonly Element[],
  report: ReportLoss,
): void {
  if (base.length === mine.length && base.every((element, i) => element === mine[i])) return
  const positionsIn = (list: readonly Element[]) => new Map(list.map((element, i) => [keyOf(element), i]))
  const inBase = positionsIn(base)
  const kept = mine.filter((element) => inBase.has(keyOf(element)))
  const was = (element: Element): number => inBase.get(keyOf(element))!
  const unmoved = new Set(longestIncreasing(kept, was))
  if (unmoved.size === kept.length) return
  const inMerged = positionsIn(merged)
  for (const element of kept) if (!unmoved.has(element) && !inMerged.has(keyOf(element))) report('deleted', element)
  const surviving = kept.filter((element) => inMerged.has(keyOf(element)))
  for (const [i, y] of surviving.entries()) {
    const x = surviving[i - 1]
    if (x !== undefined && was(x) > was(y) && inMerged.get(keyOf(x))! > inMerged.get(keyOf(y))!)
      report('reordered', unmoved.has(x) ? y : x)
  }
}

/**
 * Raises the timestamps of the register writes that lead from `base` to `mine`, so that these writes win against the
 * writes in `theirs`.
 */
export function promoted(type: MergeType, base: unknown, theirs: unknown, mine: unknown): unknown {
  const { container, promote } = traitsOf(type)
  if (container === undefined) return promote === undefined || type.equals(base, mine) ? mine : promote(theirs, mine)
  const changes = new Map<Step, unknown>()
  container.compare(base, mine, (step, before, after) => {
    const [child, other] = [container.typeAt(step)!, container.get(theirs, step)]
    if (after !== undefined && other !== undefined)
      changes.set(step, promoted(child, before === undefined ? child.empty : before, other, after))
  })
  return container.with(mine, changes)
}

/** The result of a merge that takes the store's side wherever the two sides conflict. */
export interface Yielded {
  readonly merged: unknown
  readonly contradictions: readonly Contradiction[]
}

/** Merges without throwing: the smallest part that cannot be merged keeps the value of `theirs`. */
export function mergeYielding(type: MergeType, base: unknown, theirs: unknown, mine: unknown): Yielded {
  const contradictions: Contradiction[] = []
  const visit = (at: MergeType, l: unknown, t: unknown, m: unknown, path: Path): unknown => {
    const ancestor = l === undefined ? at.empty : l
    const attempt = (work: () => unknown): unknown => {
      try {
        return work()
      } catch (error) {
        if (isOwnMergeError(error)) return error
        throw error
      }
    }
    let result = attempt(() => at.merge(ancestor, t, m))
    if (!isOwnMergeError(result)) return result
    const { container, mergeRegions } = traitsOf(at)
    if (container !== undefined) {
      // First merge the children one by one. Then merge the container as if this side had not changed those children,
      // to determine its keys and their order.
      const [children, unchanged] = [new Map<Step, unknown>(), new Map<Step, unknown>()]
      container.compare(ancestor, m, (step, a, b) => {
        const [child, other] = [container.typeAt(step)!, container.get(t, step)]
        if (b === undefined || other === undefined) return
        children.set(step, visit(child, a, other, b, [...path, step]))
        unchanged.set(step, a === undefined ? child.empty : a)
      })
      result = attempt(() => at.merge(ancestor, t, container.with(m, unchanged)))
      if (!isOwnMergeError(result)) return container.with(result, children)
    }
    const why = path.reduceRight((error, step) => error.under(step), result as MergeError).message
    const found = { path, why, base: l === undefined ? l : at.toJson(l), mine: at.toJson(m), theirs: at.toJson(t) }
    const regions: NonNullable<Contradiction['regions']>[number][] = []
    const partly = attempt(() =>
      mergeRegions?.(ancestor, t, m, (region) =>
        regions.push({
          base: region.base as string,
          mine: region.incoming as string,
          theirs: region.current as string,
        }),
      ),
    )
    const isPartial = partly !== undefined && !isOwnMergeError(partly)
    contradictions.push(isPartial ? { ...found, regions } : found)
    return isPartial ? partly : t
  }
  return { merged: visit(type, base, theirs, mine, []), contradictions }
}

/**
 * Merges two values whose common ancestor is unknown, as after a restore. The result has the keys, elements and
 * characters of both values. The merge is idempotent, so several copies can contribute the same lost data. A part that
 * cannot be merged in this way, such as a counter, keeps the value of `theirs`.
 */
export function mergeWithoutAncestor(
  type: MergeType,
  theirs: unknown,
  mine: unknown,
): Yielded & { readonly ancestor: unknown } {
  const undecided: Contradiction[] = []
  const ancestorOf = (at: MergeType, t: unknown, m: unknown, path: Path): unknown => {
    if (at.equals(t, m) || at.equals(t, at.empty)) return t
    const { container, intersect } = traitsOf(at)
    if (container !== undefined) {
      const changes = new Map<Step, unknown>()
      container.compare(t, m, (step, a, b) => {
        const isInBoth = a !== undefined && b !== undefined
        changes.set(step, isInBoth ? ancestorOf(container.typeAt(step)!, a, b, [...path, step]) : undefined)
      })
      return container.with(t, changes)
    }
    const common = intersect?.(t, m)
    if (common !== undefined) return common
    const why = 'the store has a different value, and their common ancestor was lost in the restore'
    undecided.push({ path, why, base: undefined, mine: at.toJson(m), theirs: at.toJson(t) })
    return m
  }
  const ancestor = ancestorOf(type, theirs, mine, [])
  const { merged, contradictions } = mergeYielding(type, ancestor, theirs, mine)
  return { ancestor, merged, contradictions: [...undecided, ...contradictions] }
}

/**
 * Lists the keys, elements and characters that only one of two values has. The other side may have removed them
 * deliberately, in which case the union of the values brings them back.
 */
export function oneSidedParts(type: MergeType, theirs: unknown, mine: unknown): OneSided[] {
  const found: OneSided[] = []
  const visit = (at: MergeType, t: unknown, m: unknown, path: Path): void => {
    const report = (onlyIn: OneSided['onlyIn'], part: unknown): void =>
      void found.push({ path, onlyIn, value: jsonOfView(at.view(part), () => at.toJson(part)) })
    if (m === undefined) return report('store', t)
    if (t === undefined) return report('copy', m)
    const { container, subtract } = traitsOf(at)
    container?.compare(t, m, (step, a, b) => visit(container.typeAt(step)!, a, b, [...path, step]))
    if (container !== undefined) return
    // For a type without `subtract`, only a value whose counterpart is empty counts as one-sided. Any other difference
    // is listed as a conflict.
    const onlyInStore = subtract === undefined ? at.empty : subtract(t, m)
    const onlyInCopy = subtract === undefined ? (at.equals(t, at.empty) ? m : at.empty) : subtract(m, t)
    if (!at.equals(onlyInStore, at.empty)) report('store', onlyInStore)
    if (!at.equals(onlyInCopy, at.empty)) report('copy', onlyInCopy)
  }
  visit(type, theirs, mine, [])
  return found
}
