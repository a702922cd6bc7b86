// Counters. A merge adds up the changes of both sides.
import { invalid, MergeError } from '../errors.ts'
import { isLegacy } from '../replay/legacy-rules.ts'
import { fieldsOf, mergeType, type MergeType } from '../merge-type.ts'
import { MESSAGES } from '../messages.ts'

/** Edits a counter. */
export interface CounterDraft {
  readonly value: number
  /** Adds `by`, which can be negative. Default 1. */
  add(by?: number): void
}

/** The totals of all increments and of all decrements. */
export interface CountsOfBoth {
  readonly inc: number
  readonly dec: number
}

/** An integer that every copy can add to. */
export function counter(): MergeType<number, number, CounterDraft> {
  return mergeType({
    name: 'counter',
    empty: 0,
    merge: sum,
    equals: (a, b) => a === b,
    view: (value) => value,
    toJson: (value) => value,
    fromJson: integerOf,
    edit(value) {
      let now = value
      return {
        draft: {
          get value() {
            return now
          },
          add(...by) {
            now = sum(0, now, amountOf(by))
          },
        },
        result: () => now,
      }
    },
  })
}

/** A counter that keeps separate totals of its increments and decrements. */
export function pncounter(): MergeType<CountsOfBoth, number, CounterDraft> {
  const merge = (l: CountsOfBoth, c: CountsOfBoth, i: CountsOfBoth): CountsOfBoth => ({
    inc: sum(l.inc, c.inc, i.inc),
    dec: sum(l.dec, c.dec, i.dec),
  })
  return mergeType({
    name: 'pncounter',
    empty: { inc: 0, dec: 0 },
    merge(l, c, i) {
      // A total decreases only if the counter was deleted and created again. If both sides did that, both count from
      // zero instead of from the ancestor.
      const isReset = ({ inc, dec }: CountsOfBoth): boolean => inc < l.inc || dec < l.dec
      return merge(isReset(c) && isReset(i) && !isLegacy() ? { inc: 0, dec: 0 } : l, c, i)
    },
    equals: (a, b) => a.inc === b.inc && a.dec === b.dec,
    view: ({ inc, dec }) => inc - dec,
    toJson: ({ inc, dec }) => ({ inc, dec }),
    fromJson(json) {
      const fields = fieldsOf(json, 'a pncounter')
      const inc = integerOf(fields.get('inc'))
      const dec = integerOf(fields.get('dec'))
      if (fields.size !== 2 || inc < 0 || dec < 0) throw invalid(MESSAGES.badPnCounter())
      return { inc, dec }
    },
    edit(value) {
      let now = value
      return {
        draft: {
          get value() {
            return now.inc - now.dec
          },
          add(...by) {
            const n = amountOf(by)
            now = merge({ inc: 0, dec: 0 }, now, n < 0 ? { inc: 0, dec: -n } : { inc: n, dec: 0 })
          },
        },
        result: () => now,
      }
    },
  })
}

/** Only an omitted amount is 1. */
const amountOf = (given: readonly unknown[]): number => (given.length === 0 ? 1 : integerOf(given[0]))

/** Returns current + incoming − lca. The result must be a safe integer, but intermediate results need not be. */
function sum(lca: number, current: number, incoming: number): number {
  const quick = current + (incoming - lca)
  if (Number.isSafeInteger(incoming - lca) && Number.isSafeInteger(quick)) return quick + 0
  const exact = BigInt(current) + BigInt(incoming) - BigInt(lca)
  if (exact > Number.MAX_SAFE_INTEGER || exact < Number.MIN_SAFE_INTEGER) {
    throw new MergeError('OVERFLOW', MESSAGES.overflow(exact))
  }
  return Number(exact)
}

function integerOf(json: unknown): number {
  if (typeof json !== 'number' || !Number.isInteger(json)) throw invalid(MESSAGES.notInteger(json))
  if (!Number.isSafeInteger(json)) throw new MergeError('OVERFLOW', MESSAGES.overflow(json))
  return json === 0 ? 0 : json
}
