// The bounded maps of all packages share one rule of eviction.
import { setNewest } from '@coppice/protocol'
import { expect, test } from 'vitest'

test('a full map forgets the entry that was set longest ago, and setting a known key evicts nothing', () => {
  const map = new Map<string, number>()
  for (const [n, key] of ['a', 'b', 'c', 'a', 'c'].entries()) setNewest(map, key, n, 3)
  expect([...map.keys()]).toEqual(['b', 'a', 'c'])
  setNewest(map, 'd', 5, 3)
  expect(Object.fromEntries(map)).toEqual({ a: 3, c: 4, d: 5 })
})
