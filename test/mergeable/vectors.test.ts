// The published cases of three-way merges, and small histories of copies that sync with one trunk.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Json, type MergeError, type MergeType, parseType, textOf } from '@coppice/mergeable'
import { expect, test } from 'vitest'

interface Vector {
  type: string
  lca: Json
  v1: Json
  v2: Json
  merged: Json
  view?: unknown
  error: string
  expect: { members: unknown; ancestorPairsAtLeast: Json[] }
}
interface Step {
  c: string
  do: string
  value?: Json
  trunkAfter?: Json
  localAfter?: Json
}
interface Scenario {
  type: string
  init: Json
  steps: Step[]
  trunk: Json
  view: unknown
}

const { vectors, scenarios }: { vectors: Vector[]; scenarios: Scenario[] } = JSON.parse(
  readFileSync(join(import.meta.dirname, '../vectors/mrdt-vectors.json'), 'utf8'),
)

const canonical = (json: Json) => textOf(json)

test.each(vectors.filter(({ merged }) => merged !== undefined))(
  'the merge $id gives its expected result',
  ({ type, lca, v1, v2, merged, view }) => {
    const T = parseType(type)
    expect(T.name).toBe(type)
    const [l, a, b] = [lca, v1, v2].map((json) => T.fromJson(json))
    const result = T.merge(l, a, b)
    expect(canonical(T.toJson(result))).toBe(canonical(merged))
    expect(canonical(T.toJson(T.merge(l, b, a)))).toBe(canonical(merged))
    if (view !== undefined) expect(T.view(result)).toEqual(view)
  },
)

test.each(vectors.filter(({ error }) => error !== undefined))('the merge $id fails', ({ type, lca, v1, v2, error }) => {
  const T = parseType(type)
  const code = error.toUpperCase().replaceAll(' ', '_')
  let failure: MergeError | undefined
  try {
    T.merge(T.fromJson(lca), T.fromJson(v1), T.fromJson(v2))
  } catch (thrown) {
    failure = thrown as MergeError
  }
  expect(failure?.code).toBe(code)
})

const heaps = vectors.filter(({ type, expect: wanted }) => type === 'heap' && wanted !== undefined)
interface Node {
  l: Node | null
  x: Json
  r: Node | null
}

test.each(heaps)('the merge $id keeps the relative positions', ({ type, lca, v1, v2, expect: wanted }) => {
  const T = parseType(type)
  const tree = T.toJson(T.merge(T.fromJson(lca), T.fromJson(v1), T.fromJson(v2)))
  const pairs: string[] = []
  const walk = (node: Node | null, above: Json[]): void => {
    if (node === null) return
    for (const x of above) pairs.push(canonical([x, node.x]))
    walk(node.l, [...above, node.x])
    walk(node.r, [...above, node.x])
  }
  walk(tree as unknown as Node | null, [])
  expect(T.view(T.fromJson(tree))).toEqual(wanted.members)
  for (const pair of wanted.ancestorPairsAtLeast) expect(pairs).toContain(canonical(pair))
})

test.each(scenarios)('the history $id gives its expected result', ({ type, init, steps, trunk, view }) => {
  const T: MergeType = parseType(type)
  let main = T.fromJson(init)
  const copies = new Map<string, { base: unknown; now: unknown }>()
  for (const { c, do: what, value, trunkAfter, localAfter } of steps) {
    const copy = copies.get(c)!
    if (what === 'checkout') copies.set(c, { base: main, now: main })
    if (what === 'set') copy.now = T.fromJson(value)
    // What is sent is merged into the trunk; the copy goes on from there. A repetition is executed
    // once, by its number.
    if (what === 'push') {
      main = T.merge(copy.base, main, copy.now)
      copies.set(c, { base: main, now: main })
    }
    if (what === 'pull') copies.set(c, { base: main, now: T.merge(copy.base, copy.now, main) })
    if (trunkAfter !== undefined) expect(canonical(T.toJson(main))).toBe(canonical(trunkAfter))
    if (localAfter !== undefined) expect(canonical(T.toJson(copies.get(c)!.now))).toBe(canonical(localAfter))
  }
  expect(canonical(T.toJson(main))).toBe(canonical(trunk))
  expect(T.view(main)).toEqual(view)
})
