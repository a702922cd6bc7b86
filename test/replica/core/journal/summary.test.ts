// The summaries and filters by which readers skip blocks of the journal.
import { Journal, mayHold, mayMatch, probeOf, type Block } from '@coppice/replica'
import { expect, test } from 'vitest'
import { BlockFilters } from '../../../../packages/replica/src/core/journal/filter.ts'
import { rounds } from '../../../kit/index.mjs'
import fc from '../../../kit/seeded-fast-check.ts'

/** The first character of a name is its stream. */
function blockOf(names: readonly string[]): Block {
  const journal = new Journal()
  for (const name of names) journal.change(name.charCodeAt(0), 0, Buffer.from(name), 1, name.length, Buffer.of(), 0, 0)
  journal.open(0, 0, 0, 200_000)
  return journal.blocks[0]!
}

const mayHave = (block: Block, name: string): boolean =>
  mayHold(block, (prefix, length) => name.startsWith(String.fromCharCode(...prefix.subarray(0, length))))

test('a summary admits every name of its block, and has at most 256 bytes', async () => {
  const part = fc.constantFrom('a', 'b', '\0', 'ab/', 'x'.repeat(30), 'y'.repeat(70))
  const names = fc.constantFrom(1, 3, 100).chain((streams) => {
    const name = fc.tuple(fc.nat(streams - 1), fc.array(part, { maxLength: 6 }))
    return fc.array(
      name.map(([stream, parts]) => String.fromCharCode(stream) + parts.join('')),
      { minLength: 1, maxLength: 150, size: 'max' },
    )
  })
  const property = fc.property(names, fc.nat(40), (some, minLength) => {
    const all = some.map((name) => name.padEnd(minLength, '.'))
    const block = blockOf(all)
    expect(all.filter((name) => !mayHave(block, name))).toEqual([])
    expect(block.summary!.length).toBeLessThanOrEqual(256)
  })
  await fc.assert(property, { numRuns: rounds(200, 3_000) })
})

test('a summary excludes the quiet prefixes between busy ones', () => {
  const kinds = ['events/default', 'leases/kube-node-lease', 'minions', 'pods/default']
  const block = blockOf(Array.from({ length: 2_000 }, (_, i) => `\0/registry/${kinds[i % 4]}/${(i * 7_919) % 10_007}`))
  const quiet = ['configmaps/a', 'jobs/a', 'pods/other/1', 'secrets/a']
  expect(quiet.filter((key) => mayHave(block, `\0/registry/${key}`))).toEqual([])
})

const admits = (block: Block, topic: string, exact: boolean): boolean =>
  mayMatch(block, probeOf(0, Buffer.from(topic), exact))

test('a filter admits every topic of its block, and every prefix of one', async () => {
  const topic = fc.array(fc.constantFrom(...'ab/:.\0')).map((chars) => chars.join(''))
  const property = fc.property(fc.array(topic, { minLength: 1, maxLength: 300, size: 'max' }), (topics) => {
    const block = blockOf(topics.map((each) => `\0${each}`))
    const prefixes = topics.flatMap((each) => ['', ...[...each].map((_, i) => each.slice(0, i + 1))])
    expect(topics.filter((each) => !admits(block, each, true))).toEqual([])
    expect(prefixes.filter((each) => !admits(block, each, false))).toEqual([])
  })
  await fc.assert(property, { numRuns: rounds(30, 1_000) })
})

test('a filter of 1,000 busy directories has 4 KiB, and excludes 99 % of the quiet ones between them', () => {
  const ids = Array.from({ length: 5_000 }, (_, i) => 2 * i)
  const block = blockOf(ids.map((id) => `\0node/${id % 2_000}/load`))
  expect(block.filter!.byteLength).toBe(4_096)
  expect(ids.filter((id) => admits(block, `node/${id + 1}/`, false)).length).toBeLessThan(50)
})

test('at the limit of filters, a new block displaces the oldest, and a block that was read displaces none', () => {
  const filters = new BlockFilters(64)
  const blocks = [0, 1, 2, 3].map((): Block => ({ ...blockOf(['\0a']), filter: undefined }))
  for (const [i, block] of blocks.entries()) filters.add(block, block.bytes!, i < 3)
  expect(blocks.map(({ filter }) => filter?.byteLength)).toEqual([undefined, 32, 32, undefined])
})
