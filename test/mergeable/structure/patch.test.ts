// The incremental algorithms against their plain definitions: patches against whole texts, the store's
// partial merge against the type's merge, and the sorted map against a Map.
import { type Delta, type Json, type MergeError, parseType, storedText, textOf } from '@coppice/mergeable'
import { expect, test } from 'vitest'
import { applyDelta, composeDeltas, deltaOf } from '../../../packages/mergeable/src/delta.ts'
import { SortedMap } from '../../../packages/mergeable/src/elements/sorted-map.ts'
import { mergePatch } from '../../../packages/mergeable/src/structure/merge-patch.ts'
import { applyPatch, diff, measure } from '../../../packages/mergeable/src/structure/patch.ts'
import { DirectStore } from '../support/direct-store.ts'
import { edited } from '../support/random-edits.ts'
import { seeded } from '../../kit/random.mjs'

const limits = { parse: (text: string) => JSON.parse(text) as Json, maxChars: Infinity }

test.each([
  'set',
  'map<counter>',
  'map<map<lww>>',
  'record{"__proto__":lww,"a\\"b":map<list>,z:option<map<pncounter>>,"10":graph,"9":sharedText}',
  'map<record{cards:listOf<record{name:mvreg}>,tags:map<orset>}>',
])('merging a patch of %s equals merging whole values', (name) => {
  const type = parseType(name)
  const random = seeded(1)
  const textOfValue = (value: unknown) => textOf(type.toJson(value, 'short'))
  for (let run = 0; run < 200; run++) {
    const l = edited(type, random, edited(type, random, edited(type, random)))
    const [theirs, mine] = [edited(type, random, l), edited(type, random, l)]
    const [ancestor, current, merged] = [l, theirs, type.merge(l, theirs, mine)].map(textOfValue) as [
      string,
      string,
      string,
    ]
    expect(storedText(type, theirs)).toBe(current)
    const patch = diff(type, l, mine)
    expect(textOfValue(applyPatch(type, l, patch))).toBe(textOfValue(mine))
    const { added, removed } = measure(type, l, mine)
    expect(added + removed === 0).toBe(type.equals(l, mine))
    const result = mergePatch({ type, ancestor, current, patch: JSON.parse(patch), isFirst: false, limits })
    expect(result === undefined ? current : applyDelta(current, result.splice)).toBe(merged)
    if (result === undefined) continue
    expect(applyDelta(merged, result.reverse)).toBe(current)
    expect(textOfValue(applyPatch(type, theirs, result.forward))).toBe(merged)
    if (result.isComplete) expect(textOfValue(applyPatch(type, mine, result.correction))).toBe(merged)
  }
})

test.each([
  '{',
  '[]',
  '[1,2]',
  '[0,[[0,99]]]',
  '{"x":{"n":1}}',
  '{"a":{"other":1}}',
  '{"a":{"n":"1"}}',
  '{"a":{"n":{"x":1}}}',
  '{"\\ud800":[{}]}',
])('the malformed patch %s is answered and changes nothing', async (patch) => {
  const store = new DirectStore()
  const edit = { key: 'k', type: 'map<record{n:counter}>' }
  await store.kv.merge([{ ...edit, lca: { version: 0 }, incoming: { value: '{"a":{"n":1}}' } }])
  const [answer] = await store.kv.merge([{ ...edit, lca: { version: 1 }, incoming: { patch } }])
  expect(answer).toMatchObject({ conflict: { code: 'INVALID_VALUE' satisfies MergeError['code'] } })
  expect(JSON.stringify(answer)).not.toContain('the type or the rule has failed')
  expect(store.text('k')).toBe('{"a":{"n":1}}')
})

test('composed deltas equal applying them one by one', () => {
  const random = seeded(4)
  const first = Array.from({ length: 300 }, () => Math.floor(random() * 1e9)).join()
  const deltas: Delta[] = []
  let text = first
  for (let i = 0; i < 40; i++) {
    const at = Math.floor(random() * text.length)
    const next = text.slice(0, at) + String(random()) + text.slice(at + Math.floor(random() * 40))
    deltas.push(i === 20 ? [next] : deltaOf(text, next)!)
    text = next
    expect(applyDelta(first, composeDeltas(deltas))).toBe(text)
  }
})

test('a sorted map behaves like a Map, and its older versions stay unchanged', () => {
  const random = seeded(9)
  let [sorted, plain] = [SortedMap.of<number>([], []), new Map<string, number>()]
  for (let round = 0; round < 120; round++) {
    const [before, plainBefore] = [sorted, new Map(plain)]
    const changes = new Map<string, number | undefined>()
    for (let n = random() * 80; n > 0; n--)
      changes.set(`k${Math.floor(random() * 400)}`, random() < (round % 60 < 30 ? 0.1 : 0.98) ? undefined : round)
    for (const [key, value] of changes) plain = value === undefined ? (plain.delete(key), plain) : plain.set(key, value)
    sorted = sorted.with(changes)
    const entriesOf = (map: Map<string, number>) => String([...map].sort(([a], [b]) => (a < b ? -1 : 1)))
    expect([String([...sorted]), sorted.size, String([...before])]).toEqual([
      entriesOf(plain),
      plain.size,
      entriesOf(plainBefore),
    ])
    const differing: string[] = []
    before.compare(sorted, (key) => void differing.push(key))
    expect(differing).toEqual([...changes.keys()].filter((key) => plain.get(key) !== plainBefore.get(key)).sort())
    for (const key of changes.keys()) expect(sorted.get(key)).toBe(plain.get(key))
  }
})
