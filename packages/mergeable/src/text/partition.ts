// Cuts long token sequences into parts that are compared one by one. A cut is made at a token that
// occurs exactly once in each sequence. node-diff3 compares every occurrence of a token with every
// other one, which would take too long for a whole text.
import { longestIncreasing } from '../elements/increasing.ts'

/** Three versions of a text, with each line or word encoded as a number. */
export type Three = readonly [current: readonly number[], base: readonly number[], incoming: readonly number[]]

/** Sequences that take at most this many steps to compare are not cut. */
export const FEW_STEPS = 2_000_000
/** The number of times that a part can be cut again. */
export const MAX_CUT_DEPTH = 20

/** Returns a function that encodes tokens as numbers, and the table that decodes them. */
export function tokenCodes(): { encode(tokens: readonly string[]): number[]; readonly table: readonly string[] } {
  const codes = new Map<string, number>()
  const table: string[] = []
  const codeOf = (token: string): number => {
    let code = codes.get(token)
    if (code === undefined) codes.set(token, (code = table.push(token) - 1))
    return code
  }
  return { encode: (tokens) => tokens.map(codeOf), table }
}

/** An upper bound on the comparisons that node-diff3 makes for these sequences. */
export function stepsOf([current, base, incoming]: Three): number {
  const counts = countsOf(base)
  return [current, incoming].reduce((steps, side) => {
    const pairs = side.reduce((sum, token) => sum + (counts.get(token) ?? 0), 0)
    return steps + pairs * Math.min(side.length, base.length)
  }, 0)
}

/** Returns parts whose concatenation is `three`. There is one part if no cut is possible. */
export function partition(three: Three): readonly Three[] {
  const counts = three.map(countsOf)
  const positions = three.map((codes) => new Map(codes.map((token, at) => [token, at])))
  const isUnique = (token: number): boolean => counts.every((each) => each.get(token) === 1)
  const shared = three[1].filter(isUnique).map((token) => positions.map((each) => each.get(token)!))
  const cuts = longestIncreasing(
    longestIncreasing(shared, (at) => at[0]!),
    (at) => at[2]!,
  )
  const parts: Three[] = []
  let from = [0, 0, 0]
  const cut = (to: readonly number[]): void => {
    const part = three.map((codes, i) => codes.slice(from[i], to[i])) as unknown as Three
    if (part.some((codes) => codes.length > 0)) parts.push(part)
    from = [...to]
  }
  for (const position of cuts) {
    cut(position)
    cut(position.map((at) => at + 1))
  }
  cut(three.map((codes) => codes.length))
  return parts
}

function countsOf(codes: readonly number[]): ReadonlyMap<number, number> {
  const counts = new Map<number, number>()
  for (const token of codes) counts.set(token, (counts.get(token) ?? 0) + 1)
  return counts
}
