// A block is rebuilt from copies that are damaged in different places.
import { nodeBytes } from '@coppice/runtime'
import { expect, test } from 'vitest'
import { combineCopies } from '../../../packages/replica/src/core/journal/combine-copies.js'
import { seeded } from '../../kit/random.mjs'

const SECTOR = 512
const SECTORS = 32
const random = seeded(1)
const below = (limit: number) => Math.floor(random() * limit)
const noise = (length: number) => Uint8Array.from({ length }, () => (random() < 0.2 ? 0 : below(256)))
const block = noise(SECTOR * SECTORS)
const crc = nodeBytes.crc32(block, 0, block.length)
const copiesOf = (count: number) => Array.from({ length: count }, () => block.slice())
const isRebuilt = (copies: Uint8Array[]) => Buffer.from(combineCopies(copies, crc, nodeBytes.crc32) ?? []).equals(block)

const DAMAGES: ((sector: Uint8Array) => unknown)[] = [
  (sector) => (sector[7]! ^= 1),
  (sector) => sector.fill(0),
  (sector) => sector.set(noise(SECTOR)),
]

test.each([2, 3, 5])('%i copies suffice if each of four sectors is intact in only one', (count) => {
  for (let round = 0; round < 50; round++) {
    const copies = copiesOf(count)
    for (let i = 0; i < 4; i++) {
      const at = (8 * i + below(7)) * SECTOR
      for (const copy of copies.toSpliced(i % count, 1)) DAMAGES[below(3)]!(copy.subarray(at, at + SECTOR))
    }
    expect(isRebuilt(copies), `round ${round}`).toBe(true)
  }
})

test('any number of bytes is repaired if most copies have each of them', () => {
  const copies = copiesOf(3)
  for (let at = 0; at < block.length; at += 1 + below(40)) copies[below(3)]![at]! ^= 1 << below(8)
  expect(isRebuilt(copies)).toBe(true)
})

test.each([2, 3])('any number of erased sectors is repaired if one of %i copies has each', (count) => {
  for (const filler of [0, 0xff]) {
    const copies = copiesOf(count)
    for (let i = 0; i < SECTORS; i++)
      for (const copy of copies.toSpliced(i % count, 1)) copy.fill(filler, i * SECTOR, (i + 1) * SECTOR)
    expect(isRebuilt(copies)).toBe(true)
  }
})

test('truncated copies are used although large values divide their missing part into short runs', () => {
  const copies = copiesOf(3)
  for (const copy of copies.slice(1)) copy[7]! ^= 1
  for (const copy of copies.slice(0, 2))
    for (let i = 1; i < SECTORS; i++) copy.fill(0, i * SECTOR, i * SECTOR + (i % 2 === 0 ? 8 : 40))
  expect(isRebuilt(copies)).toBe(true)
})

test('a copy that is wrong throughout does not prevent the repair', () => {
  const copies = copiesOf(2)
  for (let i = 0; i < 12; i++) copies[i % 2]![100 * i]! ^= 4
  expect(isRebuilt([noise(block.length), ...copies])).toBe(true)
})

test('nothing is returned if a byte is wrong in all copies', () => {
  const copies = copiesOf(3)
  for (const [i, copy] of copies.entries()) for (const at of [9, 100 * (i + 1)]) copy[at]! ^= 1
  expect(combineCopies(copies, crc, nodeBytes.crc32)).toBeUndefined()
  expect(combineCopies([], crc, nodeBytes.crc32)).toBeUndefined()
})
