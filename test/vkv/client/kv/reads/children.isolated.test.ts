// `children`, `sizes` and the sums of `kv du` agree with a plain model, also in the past.
import { expect, test, vi } from 'vitest'
import { definedOptions } from '@coppice/protocol'
import { Db, type Kv } from '@coppice/vkv/core'
import { usageUnder } from '@coppice/vkv/internal'
import { rounds } from '../../../../kit/index.mjs'
import fc from '../../../../kit/seeded-fast-check.ts'
import { World } from '../../../support/memory-clerk.ts'

// Each character stands for one byte, so strings sort as keys do.
const bytesOf = (text: string): Uint8Array => Buffer.from(text, 'latin1')
const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1')
const text = (minLength: number, maxLength: number) =>
  fc.string({ unit: fc.constantFrom('a', '/', '/', '0', '\0', '\xff'), minLength, maxLength })
const sometimes = <T>(arbitrary: fc.Arbitrary<T>) => fc.oneof(fc.constant(undefined), fc.constant(undefined), arbitrary)
const store = fc.array(fc.tuple(text(1, 5), fc.nat(20)), { maxLength: 60, size: 'max' }).map((pairs) => new Map(pairs))

const cases = fc.record({
  keys: store,
  later: sometimes(store),
  prefix: text(0, 1),
  separator: fc.constantFrom('/', '/', '//', 'a/', '\xff'),
  start: sometimes(text(1, 3)),
  after: sometimes(text(1, 3)),
  end: sometimes(text(1, 3)),
  limit: sometimes(fc.nat(6)),
  pageSize: fc.constantFrom(1, 2, 5, 1_000),
  reverse: fc.boolean(),
})

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = []
  for await (const item of items) found.push(item)
  return found
}

const write = (kv: Kv<Uint8Array, Uint8Array>, keys: Map<string, number>) =>
  kv.putMany([...keys].map(([key, size]) => ({ key: bytesOf(key), value: new Uint8Array(size) })))

async function expectUsage(
  usage: ReturnType<typeof usageUnder>,
  keys: Map<string, number>,
  prefix: string,
): Promise<void> {
  const under = (start: string) => [...keys.keys()].filter((key) => key.startsWith(start))
  const sum = (start: string) => [
    start,
    under(start).length,
    under(start).reduce((bytes, key) => bytes + key.length + keys.get(key)! + 100, 0),
  ]
  const names = new Set(under(prefix).map((key) => key.slice(0, key.indexOf('/', prefix.length) + 1)))
  const { folders, total } = await usage
  expect([...folders, total].map((each) => [textOf(each.prefix), each.keys, each.bytes])).toEqual(
    [...[...names].filter(Boolean).sort(), prefix].map(sum),
  )
}

test('children and sizes list what a model does, and children needs no more pages than a flat list', async () => {
  const check = fc.property(cases, async ({ keys, later, separator, ...drawn }) => {
    const world = new World(1, [])
    const clerk = world.client()
    const kv = new Db(clerk, world.ports).kv.bytes
    const { version } = await world.run(write(kv, keys.set('0', 1)))
    await expectUsage(world.run(usageUnder(clerk, bytesOf(drawn.prefix))), keys, drawn.prefix)
    if (later !== undefined) await world.run(kv.deleteRange({ end: '0' }).then(() => write(kv, later.set('a', 1))))

    const { prefix, start = '', after = '', end = '\u0100', limit, reverse } = drawn
    const bounds = {
      prefix: bytesOf(prefix),
      start: bytesOf(start),
      after: bytesOf(after),
      end: drawn.end && bytesOf(end),
    }
    const options = definedOptions({ ...drawn, ...bounds, at: later && version })
    const selected = [...keys.keys()]
      .filter((key) => key.startsWith(prefix) && key >= start && key > after && key < end)
      .sort()
    if (reverse) selected.reverse()
    const cut = (key: string) =>
      key.includes(separator, prefix.length)
        ? key.slice(0, key.indexOf(separator, prefix.length) + separator.length)
        : key

    const sizes = await world.run(all(kv.sizes(options)))
    expect(sizes.map((each) => ({ ...each, key: textOf(each.key) }))).toEqual(
      selected.slice(0, limit).map((key) => ({ key, version, bytes: keys.get(key) })),
    )
    const pages = await world.run(all(kv.children({ ...options, separator: bytesOf(separator) }).pages()))
    const children = [...new Set(selected.map(cut))].filter((child) => child > after)
    expect(pages.flatMap(({ entries }) => entries.map(textOf))).toEqual(children.slice(0, limit))
    const flat = await world.run(all(kv.keys({ ...options, limit: undefined }).pages()))
    expect(pages.length).toBeLessThanOrEqual(flat.length)
  })
  await fc.assert(check, { numRuns: rounds(400, 20_000) })
})

test('neither list transfers values, and children skips the keys of a folder', async () => {
  const world = new World(1, [])
  const clerk = world.client()
  const kv = new Db(clerk, world.ports).kv.prefix('app:')
  const keys = ['a', ...['a', 'b'].flatMap((folder) => Array.from({ length: 3_000 }, (_, i) => `${folder}/${i}`))]
  await world.run(kv.putMany(keys.map((key) => ({ key, value: 'x'.repeat(1_000) }))))
  const reads = vi.spyOn(clerk, 'readAnswer')
  expect(await world.run(all(kv.children()))).toEqual(['a', 'a/', 'b/'])
  expect(reads).toHaveBeenCalledTimes(3)
  expect(await world.run(all(kv.sizes()))).toHaveLength(keys.length)
  const answers = await Promise.all(reads.mock.results.map(({ value }) => value))
  expect(answers.reduce((sum, { bytes }) => sum + bytes.length, 0)).toBeLessThan(50 * keys.length)
  await world.run(kv.putMany(Array.from({ length: 12_000 }, (_, i) => ({ key: `c/${i}`, value: '' }))))
  const { folders } = await world.run(usageUnder(clerk, bytesOf('app:')))
  expect(
    folders.map((folder) => folder.keys),
    'folders across pages',
  ).toEqual([3_000, 3_000, 12_000])
  expect(() => kv.children({ separator: '' })).toThrow('separator is empty')
})
