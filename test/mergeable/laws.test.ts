// Laws and the relational definition, on random edits of every type and of nested ones.
import { checkLaws, deriveMerge, type MergeError, type MergeType, parseType } from '@coppice/mergeable'
import { expect, test } from 'vitest'
import { edited } from './support/random-edits.ts'
import { seeded } from '../kit/random.mjs'

const TYPES = [
  'counter',
  'pncounter',
  'set',
  'orset',
  'ewflag',
  'dwflag',
  'mvreg',
  'lww',
  'pq',
  'list',
  'queue',
  'stack',
  'graph',
  'heap',
  'log',
  'sharedText',
  'map<counter>',
  'option<orset>',
  'listOf<counter>',
  'pair<set,counter>',
  'record{title:lww,tags:orset,cost:counter,"a b":map<list>}',
  'map<listOf<record{name:mvreg,done:ewflag}>>',
]

test.each(TYPES)('the merge of %s obeys the laws', (name) => {
  const type = parseType(name)
  expect(type.name).toBe(name)
  checkLaws(type, (random, from) => edited(type, random, from), { runs: 300, random: seeded(7) })
})

// Two sides may put an element of a tree on different sides of another; what can be merged keeps
// the laws.
test('a tree merges by the laws, or reports that it cannot', () => {
  const type = parseType('tree')
  const random = seeded(11)
  let merged = 0
  for (let run = 0; run < 400; run++) {
    try {
      checkLaws(type, (_, from) => edited(type, random, from), { runs: 1, random })
      merged++
    } catch (error) {
      expect((error as MergeError).code).toBe('CONTRADICTORY_LABELS')
    }
  }
  expect(merged).toBeGreaterThan(200)
})

const pairsOf = (sequence: readonly number[]) => sequence.flatMap((x, i) => sequence.slice(i + 1).map((y) => [x, y]))

type Pairs = readonly (readonly [number, number])[]

/** Whether no remaining element must precede `y`. */
const isFree = (pairs: unknown, left: readonly number[]) => (y: number) =>
  !(pairs as Pairs).some(([x, z]) => z === y && left.includes(x))

/** The definition of a list: its members, and every pair of them in order. `onCycle` picks the next element in a cycle. */
const byDefinition = (onCycle: (left: readonly number[], agreed: unknown) => number) =>
  deriveMerge({
    relations: (sequence: readonly number[]) => ({ members: sequence, before: pairsOf(sequence) }),
    concretize: ({ members, before }, agreed) => {
      const left = [...members] as number[]
      const result: number[] = []
      while (left.length > 0) {
        const next = left.find(isFree(before, left)) ?? onCycle(left, agreed.before)
        left.splice(left.indexOf(next), 1)
        result.push(next)
      }
      return result
    },
  })

test('a list merges as defined, also when both sides move elements', () => {
  const type = parseType('list')
  const random = seeded(3)
  let [reordered, cycles] = [0, 0]
  for (let run = 0; run < 1_500; run++) {
    const l = edited(type, random, edited(type, random)) as number[]
    const [a, b] = [edited(type, random, l), edited(type, random, l)] as [number[], number[]]
    let hasCycle = false
    const defined = byDefinition((left) => ((hasCycle = true), left[0]!))(l, a, b)
    const merged = type.merge(l, a, b) as number[]
    if (`${a.filter((x) => b.includes(x))}` !== `${b.filter((x) => a.includes(x))}`) reordered++
    cycles += Number(hasCycle)
    // The definition leaves open which pairs a cycle gives up, except that the agreed ones stay.
    if (!hasCycle) expect(merged).toEqual(defined)
    else expect(merged.toSorted()).toEqual(defined.toSorted())
    const kept = new Set(pairsOf(merged).map(String))
    const inB = new Set(pairsOf(b).map(String))
    expect(pairsOf(a).filter((pair) => inB.has(String(pair)) && !kept.has(String(pair)))).toEqual([])
  }
  expect(reordered - cycles).toBeGreaterThan(20)
  expect(cycles).toBeGreaterThan(20)
})

test('checkLaws rejects a merge that breaks a cycle against the agreed order', () => {
  const type = parseType('list') as MergeType<readonly number[]>
  const lawsOf = (onCycle: Parameters<typeof byDefinition>[0]) => () =>
    checkLaws(
      { ...type, merge: byDefinition(onCycle) },
      (random, from) => edited(type, random, from ?? edited(type, random)) as number[],
      {
        runs: 300,
        random: seeded(5),
        order: (value) => value,
      },
    )
  expect(lawsOf((left) => left[0]!)).toThrow('x before y in a and in b')
  expect(lawsOf((left, agreed) => left.find(isFree(agreed, left))!)).not.toThrow()
})

test('a list that both sides have shuffled obeys the laws', () => {
  const shuffled = (random: () => number, from: readonly number[] = [1, 2, 3, 4, 5, 6]) => {
    const next = from.filter(() => random() < 0.9)
    for (const added of [7, 8, 9 + Math.floor(random() * 99)])
      if (random() < 0.5 && !next.includes(added)) next.push(added)
    return next
      .map((x) => [random(), x] as const)
      .sort(([a], [b]) => a - b)
      .map(([, x]) => x)
  }
  checkLaws(parseType('list') as MergeType<readonly number[]>, shuffled, { runs: 1_000, random: seeded(2) })
})

test.each([
  ['mix pour bake cool', 'pour bake cool mix', 'mix taste pour bake cool', 'taste pour bake cool mix'],
  ['mix pour bake cool', 'pour bake cool mix', 'mix pour taste bake cool', 'pour taste bake cool mix'],
  ['a b c d', 'd a b c', 'a b c x y z d', 'd a b c x y z'],
])(
  'when the list %s is reordered to %s and extended to %s, insertions stay with their unmoved neighbours',
  (...lists) => {
    const [l, a, b, merged] = lists.map((each) => each.split(' '))
    expect(parseType('list').merge(l, a, b)).toEqual(merged)
  },
)

test('a long list that only one side has reordered merges without a limit', () => {
  const base = Array.from({ length: 20_000 }, (_, i) => i)
  expect(parseType('list').merge(base, [...base.slice(1), 0], base.toSpliced(2, 0, -1))).toEqual([
    1,
    -1,
    ...base.slice(2),
    0,
  ])
})

test('a merge of two sides with many changes is quick', () => {
  const type = parseType('list')
  const base = Array.from({ length: 5_000 }, (_, i) => i * 4)
  const a = base.filter((x) => x % 5 !== 0).flatMap((x) => [x, x + 1])
  const b = base.filter((x) => x % 7 !== 0).flatMap((x) => [x, x + 2])
  const merged = type.merge(base, a, b) as number[]
  expect(merged.filter((x) => x % 4 === 0)).toEqual(base.filter((x) => x % 5 !== 0 && x % 7 !== 0))
  expect(merged.length).toBeGreaterThan(10_000)
})

// A value that was deleted and created again is unrelated to its ancestor.
test.each(TYPES)('an unchanged side yields to a %s that was created again', (name) => {
  const type = parseType(name)
  const random = seeded(13)
  for (let run = 0; run < 100; run++) {
    const old = edited(type, random)
    const created = run % 4 === 0 ? type.empty : edited(type, random)
    expect(type.view(type.merge(old, old, created))).toEqual(type.view(created))
    expect(type.view(type.merge(old, created, old))).toEqual(type.view(created))
  }
})
