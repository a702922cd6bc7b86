// Checks the laws of a three-way merge on random values of a type, for the tests of custom types.
import type { Element } from './elements/element.ts'
import { keyOf } from './elements/order.ts'
import type { MergeType } from './merge-type.ts'
import { traitsOf } from './structure/traits.ts'

/** Returns a number from 0 up to but not including 1. Seed it, so that a failure can be reproduced. */
export type Random = () => number

/** Options of `checkLaws`. */
export interface LawOptions<V = unknown> {
  /** The number of random cases. Default 200. */
  readonly runs?: number
  readonly random?: Random
  /**
   * For an ordered type, returns the unique elements of a value in their order. The check then requires the merge to
   * keep the order of any two elements on which both sides agree. Built-in ordered types do not need this option.
   */
  readonly order?: (value: V) => readonly Element[]
}

/**
 * Checks the merge laws on random values, and throws an Error that names a broken law and the values that break it.
 * `arbitrary` must return a random value. If `from` is given, the value must be derived from `from` as a copy's edits
 * would derive it, with new tokens and other unique data.
 */
export function checkLaws<V>(
  type: MergeType<V>,
  arbitrary: (random: Random, from?: V) => V,
  { runs = 200, random = Math.random, order = traitsOf(type).order }: LawOptions<V> = {},
): void {
  const shown = (value: V): string => JSON.stringify(type.toJson(value))
  for (let run = 0; run < runs; run++) {
    const l = arbitrary(random)
    const a = arbitrary(random, l)
    const b = arbitrary(random, l)
    const broken = (law: string, found: string): Error =>
      new Error(`${law} does not hold for ${type.name}: l = ${shown(l)}, a = ${shown(a)}, b = ${shown(b)}; ${found}`)
    const holds = (law: string, found: V, wanted: V): void => {
      if (!type.equals(found, wanted)) throw broken(law, `got ${shown(found)}, not ${shown(wanted)}`)
    }
    const merged = type.merge(l, a, b)
    holds('merge(l, a, l) = a', type.merge(l, a, l), a)
    holds('merge(l, l, b) = b', type.merge(l, l, b), b)
    holds('merge(a, a, a) = a', type.merge(a, a, a), a)
    holds('merge(b, merge(l, a, b), b) = merge(l, a, b)', type.merge(b, merged, b), merged)
    holds('merge(l, a, b) = merge(l, b, a)', type.merge(l, b, a), merged)
    holds('fromJson(toJson(v)) = v', type.fromJson(type.toJson(merged)), merged)
    holds('fromJson(toJson(v, short)) = v', type.fromJson(type.toJson(merged, 'short')), merged)
    if (order !== undefined && !keepsAgreedOrder(order(a), order(b), order(merged)))
      throw broken('x before y in a and in b implies x before y in merge(l, a, b)', `got ${shown(merged)}`)
  }
}

function keepsAgreedOrder(a: readonly Element[], b: readonly Element[], merged: readonly Element[]): boolean {
  // A comparison with NaN is false, so an element that a side lacks has no agreed order.
  const [inA, inB] = [a, b].map((side) => {
    const positions = new Map(side.map((element, i) => [keyOf(element), i]))
    return merged.map((element) => positions.get(keyOf(element)) ?? Number.NaN)
  }) as [number[], number[]]
  for (let y = 0; y < merged.length; y++)
    for (let x = y + 1; x < merged.length; x++) if (inA[x]! < inA[y]! && inB[x]! < inB[y]!) return false
  return true
}
