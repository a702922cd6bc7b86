// Registers, which hold one value that each write replaces as a whole.
import { type Element, elementFrom, jsonOf, elementOf } from '../elements/element.ts'
import { compare, isSame, sortedUnique } from '../elements/order.ts'
import { invalid } from '../errors.ts'
import { isLegacy } from '../replay/legacy-rules.ts'
import { fieldsOf, mergeType, type MergeType, writeToken } from '../merge-type.ts'
import { MESSAGES } from '../messages.ts'
import { type Relation, relationType } from './relation.ts'
import { pairOf } from './sets.ts'

/** Replaces the value of a register. */
export interface RegisterDraft {
  set(value: Element): void
}

/** A value with the logical timestamp of its write and the name of its writer. Null if it was never written. */
export type Stamped = null | { readonly value: Element; readonly ts: number; readonly by: string }

/** A multi-value register. It keeps all concurrently written values, and the next write replaces them all. */
export function mvreg(): MergeType<Relation, readonly Element[], RegisterDraft> {
  return relationType({
    name: 'mvreg',
    check: (pair) => {
      if (typeof pairOf(pair)[0] !== 'string') throw invalid('an entry of an mvreg is [token, value]')
    },
    view: (value) => sortedUnique(value.map((pair) => pairOf(pair)[1])),
    draft: (editor, stamps) => ({
      set: (value) => {
        const next = elementOf(value)
        editor.removeWhere(() => true)
        editor.add([writeToken(stamps), next])
      },
    }),
  })
}

/**
 * A last-writer-wins register. Each write has a logical timestamp that is one above the last timestamp that its copy
 * has seen, so a wrong clock cannot affect the result. The first write of a copy that has never synced counts as the
 * newest.
 */
export function latest(): MergeType<Stamped, Element | undefined, RegisterDraft> {
  return mergeType<Stamped, Element | undefined, RegisterDraft>(
    {
      name: 'lww',
      empty: null,
      merge: mergeWrites,
      equals: (a, b) => a === b || order(a, b) === 0,
      view: (stamped) => stamped?.value,
      toJson(stamped, form) {
        if (stamped === null) return null
        const { ts, by } = stamped
        const value = jsonOf(stamped.value)
        return form === 'short' ? [value, ts, by] : { value, ts, by }
      },
      fromJson(json) {
        if (json === null) return null
        const parts: readonly unknown[] = Array.isArray(json) ? json : shortFormOf(json)
        const [value, ts, by] = parts
        if (parts.length !== 3 || value === undefined || !Number.isSafeInteger(ts) || typeof by !== 'string') {
          throw invalid(MESSAGES.badRegister())
        }
        return { value: elementFrom(value), ts: ts as number, by }
      },
      edit(stamped, { by }) {
        let now = stamped
        // All changes in one edit count as one write.
        const ts = (stamped?.ts ?? 0) + 1
        return {
          draft: {
            set(value) {
              now = { value: elementOf(value), ts, by }
            },
          },
          result: () => now,
        }
      },
    },
    {
      // If the two values differ, return the empty value as their ancestor, so that the last-writer-wins rule decides
      // between them.
      intersect: (a, b) => (order(a, b) === 0 ? a : null),
      subtract: (a, b) => (a !== null && b !== null && isSame(a.value, b.value) ? null : a),
      // A migration writes without a name and starts the timestamps again, which does not count as a change.
      realign: (value, wanted) =>
        value !== null && wanted !== null && (value.by === '' || wanted.by === '') && isSame(value.value, wanted.value)
          ? value
          : wanted,
      promote: (theirs, mine) =>
        mine === null || order(mine, theirs) > 0
          ? mine
          : { ...mine, ts: Math.min(theirs!.ts + 1, Number.MAX_SAFE_INTEGER) },
      losses(base, mine, merged, report) {
        const survives = (write: NonNullable<Stamped>): boolean => merged !== null && isSame(write.value, merged.value)
        if (mine !== null && !survives(mine)) report('overwritten', mine.value)
        // This copy has cleared the register together with its key, and another copy has written the same value again.
        if (mine === null && base !== null && survives(base)) report('overwritten', { removed: base.value })
      },
    },
  )
}

/**
 * The later write wins, but a side that has not changed the register never does. The other side can have an earlier
 * timestamp than the ancestor, because a register starts again when its key is deleted and created again.
 */
function mergeWrites(lca: Stamped, current: Stamped, incoming: Stamped): Stamped {
  if (!isLegacy()) {
    if (order(lca, current) === 0) return incoming
    if (order(lca, incoming) === 0) return current
  }
  return order(current, incoming) < 0 ? incoming : current
}

/**
 * Converts `{ value, ts, by }` to the array form. For an object with the wrong number of fields it returns an empty
 * array, which the caller rejects.
 */
function shortFormOf(json: unknown): readonly unknown[] {
  const fields = fieldsOf(json, 'an lww')
  return fields.size === 3 ? [fields.get('value'), fields.get('ts'), fields.get('by')] : []
}

/**
 * Compares two writes by timestamp, then by writer, and then by value. The value is needed because two writers can have
 * the same short name.
 */
function order(a: Stamped, b: Stamped): number {
  if (a === null || b === null) return Number(a !== null) - Number(b !== null)
  return a.ts - b.ts || compare(a.by, b.by) || compare(a.value, b.value)
}
