// An edit of a `listOf` serializes only the elements that it changes.
import { inspect } from 'node:util'
import { counter, edit, listOf, type MergeType } from '@coppice/mergeable'
import { expect, test, vi } from 'vitest'
import { textOf } from '../../../packages/mergeable/src/elements/order.ts'
import { storedText } from '../../../packages/mergeable/src/merge-type.ts'
import { measure } from '../../../packages/mergeable/src/structure/patch.ts'
import fc from '../../kit/seeded-fast-check.ts'

const itemsOf = (type: MergeType, count: number) =>
  type.fromJson(Array.from({ length: count }, (_, i) => ({ id: `"${i}`, value: 10 ** (i % 5) }))) as readonly object[]

test.each([10, 1_000])('an edit in a list of %d serializes one element', (count) => {
  const plain = counter()
  const toJson = vi.fn(plain.toJson)
  const type = listOf({ ...plain, toJson }) as MergeType
  const before = itemsOf(type, count)
  storedText(type, before)
  toJson.mockClear()
  const after = before.with(5, (type.fromJson([{ id: 'new', value: 7 }]) as object[])[0]!)
  measure(type, before, after)
  storedText(type, after)
  expect(toJson).toHaveBeenCalledTimes(1)
})

test('the text and the measured growth of any edited list are those of its JSON', async () => {
  const type = listOf(counter()) as MergeType
  const all = [...itemsOf(type, 6)]
  const list = fc.oneof(fc.subarray(all), fc.shuffledSubarray(all))
  const property = fc.property(list, list, (before, after) => {
    const [was, is] = [before, after].map((items) => textOf(type.toJson(items, 'short'))) as [string, string]
    const { added, removed } = measure(type, before, after)
    expect([storedText(type, after), added - removed, added + removed === 0]).toEqual([
      is,
      is.length - was.length,
      was === is,
    ])
  })
  await fc.assert(property)
})

test('a long list that nothing has read yet is logged with its elements', () => {
  const type = listOf(counter())
  const before = type.fromJson(Array.from({ length: 200 }, (_, i) => ({ id: `id${i}`, value: i })))
  const after = edit(type, before, { by: 'ada', fresh: () => 'ada:1' }, (list) => list.delete('id0'))
  expect(inspect(after)).toContain("{ id: 'id1', value: 1 }")
  expect(after).toEqual(before.slice(1))
})
