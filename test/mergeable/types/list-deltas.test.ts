// The algorithms that read only the changed elements of a `listOf`, compared with those that read its whole text.
import { counter, edit, latest, listOf, type MergeType, record, sharedText, storedText } from '@coppice/mergeable'
import { expect, test } from 'vitest'
import { applyDelta, deltaOf } from '../../../packages/mergeable/src/delta.ts'
import { applyPatch, diff, measure } from '../../../packages/mergeable/src/structure/patch.ts'
import { mergeSequences } from '../../../packages/mergeable/src/types/sequence.ts'
import { seeded } from '../../kit/random.mjs'
import fc from '../../kit/seeded-fast-check.ts'
import { DirectStore } from '../support/direct-store.ts'
import { stamps } from '../support/random-edits.ts'

type Items = readonly { readonly id: string; readonly value: unknown }[]

const type = listOf(latest()) as MergeType
const parsed = (text: string): unknown => type.fromJson(JSON.parse(text))
const TEXTS = ['', 'a', '},{"id":"1","value":', '🌊', '🌋', 'the same long words, '.repeat(12)]
const values = fc.array(fc.constantFrom(...TEXTS), { maxLength: 3 }).map((parts) => [parts.join(''), 1, 'a'])
const lists = fc
  .uniqueArray(fc.record({ id: fc.nat(7).map(String), value: values }), { selector: ({ id }) => id })
  .map((json) => type.fromJson(json) as Items)
/** Takes each element from `base` if that has its id and a coin says so, as an edit would. */
const sharing = (base: Items, items: Items, coins: number): Items =>
  items.map((item, i) => ((coins >> i) & 1 ? base.find(({ id }) => id === item.id) : undefined) ?? item)

test('a patch leads to the new list, and does not depend on which elements are shared', async () => {
  const property = fc.property(lists, lists, fc.nat(255), (before, other, coins) => {
    const after = sharing(before, other, coins)
    const [was, is] = [storedText(type, before), storedText(type, after)]
    const patch = diff(type, before, after)
    expect(patch).toBe(diff(type, parsed(was), parsed(is)))
    expect(storedText(type, applyPatch(type, before, patch))).toBe(is)
    if (patch.startsWith('[0,')) expect(applyDelta(was, JSON.parse(patch)[1])).toBe(is)
  })
  await fc.assert(property, { numRuns: 500 })
})

test('any delta has the result or the error that it has on the whole text', async () => {
  const outcome = (read: () => unknown): string => {
    try {
      return storedText(type, read())
    } catch (error) {
      return String(error)
    }
  }
  const literals = fc.constantFrom(',', '[', ']', ' ', '"', '[]', '{"id":"9","value":null}', ',{"id":"0","value":null}')
  const parts = fc.array(fc.oneof(literals, fc.tuple(fc.nat(), fc.nat())), { maxLength: 3 })
  let valid = 0
  const property = fc.property(lists, parts, fc.nat(), fc.nat(), (items, middle, head, tail) => {
    const text = storedText(type, items)
    const cuts = [0, 1, ...[...text.matchAll(/\]\}/g)].flatMap(({ index }) => [index + 2, index + 3]), text.length]
    const cut = (n: number): number => cuts[n % cuts.length]!
    const range = (a: number, b: number) => [Math.min(a, b), Math.abs(a - b)]
    const inner = middle.map((part) => (typeof part === 'string' ? part : range(cut(part[0]), cut(part[1]))))
    const delta = [range(0, cut(head)), ...inner, range(cut(tail), text.length)]
    const expected = outcome(() => parsed(applyDelta(text, delta)))
    valid += Number(expected.startsWith('['))
    expect(outcome(() => applyPatch(type, items, JSON.stringify([0, delta])))).toBe(expected)
  })
  await fc.assert(property, { numRuns: 2_000 })
  expect(valid).toBeGreaterThan(100)
})

test('a merge orders the ids as a sequence, and merges the values that have one id', async () => {
  const property = fc.property(lists, lists, lists, fc.nat(2), (lca, a, b, unmoved) => {
    const withOrderOfLca = (side: Items): Items => lca.map((item) => side.find(({ id }) => id === item.id) ?? item)
    const [current, incoming] = [unmoved === 0 ? withOrderOfLca(a) : a, unmoved === 1 ? withOrderOfLca(b) : b]
    const three = [lca, current, incoming]
    const order = mergeSequences(...(three.map((side) => side.map(({ id }) => id)) as [string[], string[], string[]]))
    const expected = order.map((id) => {
      const [l, c, i] = three.map((side) => side.find((item) => item.id === id)?.value ?? null)
      return { id, value: (latest() as MergeType).merge(l, c, i) }
    })
    expect(type.merge(lca, current, incoming)).toEqual(expected)
  })
  await fc.assert(property, { numRuns: 500 })
})

test('edits and patches of a list of many chunks match those of a plain array', async () => {
  const typed = listOf(latest())
  const steps = fc.array(fc.tuple(fc.nat(3), fc.nat(), fc.nat(), fc.constantFrom(1, 1, 1, 150)), { maxLength: 4 })
  const property = fc.property(fc.array(steps, { maxLength: 4 }), (edits) => {
    const plain = Array.from({ length: 300 }, (_, i): [string, unknown] => [`${i}`, i])
    let value: unknown = type.fromJson(plain.map(([id, n]) => ({ id, value: [n, 1, 'a'] })))
    for (const [round, each] of edits.entries()) {
      const after = edit(typed, value as never, stamps(), (list) => {
        for (const [kind, a, b, times] of each)
          for (let n = 0; n < times; n++) {
            const [from, to] = [a % (plain.length || 1), b % (plain.length || 1)]
            if (kind === 0 || plain.length === 0) plain.splice(to, 0, [list.insert((item) => item.set(n), to), n])
            else if (kind === 1) list.delete(plain.splice(from, 1)[0]![0])
            else if (kind === 2) list.at(plain[from]![0]).set((plain[from]![1] = b))
            else {
              list.move(plain[from]![0], to)
              plain.splice(to, 0, ...plain.splice(from, 1))
            }
          }
      })
      const [was, is] = [storedText(type, value), storedText(type, after)]
      const patch = diff(type, value, after)
      const { added, removed } = measure(type, value, after)
      expect(patch).toBe(diff(type, parsed(was), parsed(is)))
      expect([added - removed, removed >= 0, type.equals(value, after)]).toEqual([
        is.length - was.length,
        true,
        was === is,
      ])
      value = round % 2 === 0 ? applyPatch(type, value, patch) : after
      expect((value as Items).map(({ id, value: write }) => [id, latest().view(write as never)])).toEqual(plain)
    }
  })
  await fc.assert(property, { numRuns: 60 })
})

test.each(['vkv/12', 'vkv/13'])(
  'at %s, a store that keeps lists parsed agrees with one that restarts',
  async (version) => {
    const random = seeded(1)
    const below = (n: number): number => Math.floor(random() * n)
    const rows = listOf(record({ title: latest(), votes: counter(), note: sharedText() }))
    const typed = record({ a: counter(), rows, z: counter() })
    const whole = typed as MergeType
    const changed = (value: unknown, changes: number, firstKind = 0): unknown =>
      edit(typed, value as never, stamps(), ({ rows: list, z }) => {
        for (let i = 0; i < changes; i++) {
          const [{ length }, id] = [list.ids, list.ids[below(list.ids.length)]!]
          const actions = [
            () => list.delete(id),
            () => list.move(id, below(length)),
            () => list.at(id).title.set(TEXTS[below(TEXTS.length)]!),
            () => list.at(id).votes.add(1),
            () => list.at(id).note.splice(0, 0, '🌊'),
            () => z.add(1),
            () => list.insert((row) => row.title.set({ b: i, a: '語' }), below(length + 1)),
          ]
          actions[firstKind + below(actions.length - firstKind)]!()
        }
      })
    const [warm, cold] = [new DirectStore(version), new DirectStore(version)]
    const merge = async (lca: number, incoming: { value: string } | { patch: string }) => {
      const edits = [{ key: 'key', type: whole.name, lca: { version: lca }, incoming }]
      cold.backup()()
      const [answer] = await warm.kv.merge(edits)
      expect(await cold.kv.merge(edits)).toEqual([answer])
      return answer as { version: number; stamp: number }
    }
    const first = changed(whole.empty, 300, 6)
    const versions = [{ ...(await merge(0, { value: storedText(whole, first) })), value: first }]
    for (let round = 0; round < 25; round++) {
      const [base, last] = [versions.at(-1 - below(Math.min(versions.length, 3)))!, versions.at(-1)!]
      const mine = changed(base.value, 1 + below(3))
      const answer = await merge(base.version, { patch: diff(whole, base.value, mine) })
      if ('needLca' in answer) continue
      const value = whole.merge(base.value, last.value, mine)
      expect(warm.text('key') === storedText(whole, value), `round ${round}`).toBe(true)
      versions.push({ ...answer, value })
    }
    expect(versions.length).toBeGreaterThan(12)
    expect(cold.driven.machine.hash()).toBe(warm.driven.machine.hash())
  },
)

test('at vkv/12, the store records the delta between the whole texts of a list', async () => {
  const { kv } = new DirectStore('vkv/12')
  const before = type.fromJson(Array.from({ length: 200 }, (_, i) => ({ id: `${i}`, value: [i, 1, 'a'] }))) as Items
  const after = edit(listOf(latest()), before as never, stamps(), (list) => list.move('198', 3))
  const [was, is] = [storedText(type, before), storedText(type, after)]
  const key = { key: 'key', type: type.name, lineage: {} }
  const [answer] = await kv.merge([{ ...key, lca: { version: 0 }, incoming: { value: was } }])
  const since = answer as { version: number }
  await kv.merge([{ ...key, lca: { version: since.version }, incoming: { patch: diff(type, before, after) } }])
  const patch = JSON.stringify([0, deltaOf(was, is)])
  expect(patch).not.toBe(diff(type, before, after))
  expect(await kv.getMergeable('key', { since })).toMatchObject({ changes: [{ patch }] })
})
