// Merges that would take long are refused by what they are given, not by a clock.
import { parseType, withEffort } from '@coppice/mergeable'
import { expect, test } from 'vitest'

const merged = (name: string, ...[lca, current, incoming]: unknown[]) => {
  const type = parseType(name)
  const [l, c, i] = [lca, current, incoming].map((json) => type.fromJson(json))
  return withEffort(10_000_000, () => type.toJson(type.merge(l, c, i)))
}
const numbers = (n: number) => Array.from({ length: n }, (_, i) => i)
const lines = (n: number, more = '') => numbers(n).map((i) => `${i}${more}`)

test('a long list that is reordered at two places is refused', () => {
  const back = (n: number) => numbers(n).toReversed()
  const swapped = (n: number) => [...numbers(n).slice(n / 2), ...numbers(n / 2)]
  expect(merged('list', numbers(100), back(100), swapped(100))).toHaveLength(100)
  expect(() => merged('list', numbers(4_000), back(4_000), swapped(4_000))).toThrow('take too long')
})

test('a text of many lines merges distant and repeated changes of both sides', () => {
  const base = lines(9_000).map((line, i) => (i % 3 === 0 ? '' : line))
  const mine = base.with(40, 'mine').join('\n')
  const theirs = base.with(8_900, 'theirs').join('\n')
  expect(merged('text', base.join('\n'), mine, theirs)).toBe(base.with(40, 'mine').with(8_900, 'theirs').join('\n'))
})

test('one long paragraph merges changes of distant words', () => {
  const base = lines(1_500)
  const mine = base.with(40, 'mine').join(' ')
  const theirs = base.with(1_400, 'theirs').join(' ')
  expect(merged('text', base.join(' '), mine, theirs)).toBe(base.with(40, 'mine').with(1_400, 'theirs').join(' '))
})

test('a long text of only one line is refused', () => {
  const same = '\n'.repeat(9_000)
  expect(() => merged('text', same, `a${same}b`, `${same}c\n`)).toThrow('take too long')
})

test('a tree of two long chains is refused', () => {
  const chain = (members: number[]) => members.reduceRight<unknown>((l, x) => ({ l, x, r: null }), null)
  const [mine, theirs] = [0, 1_000].map((from) => chain(numbers(300).map((i) => from + i)))
  expect(() => merged('tree', null, mine, theirs)).toThrow('take too long')
})
