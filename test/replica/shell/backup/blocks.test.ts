// Which blocks of a backup file are compressed.
import { createHash } from 'node:crypto'
import { Readable } from 'node:stream'
import { expect, test } from 'vitest'
import {
  BLOCK_SNAPSHOT,
  encodeBlock,
  packBlock,
  readBlock,
} from '../../../../packages/replica/src/shell/backup/blocks.ts'
import { ByteQueue } from '../../../../packages/replica/src/shell/backup/byte-queue.ts'

const random = (outputLength: number, seed = 0) =>
  createHash('shake128', { outputLength }).update(String(seed)).digest()
const values = (count: number, valueOf: (n: number) => (Uint8Array | string)[]) =>
  Buffer.concat(Array.from({ length: count }, (_, n) => valueOf(n).map((part) => Buffer.from(part))).flat())

async function isCompressed(content: Uint8Array): Promise<boolean> {
  const block = { kind: BLOCK_SNAPSHOT, number: 1, content }
  const [packed, plain] = [Buffer.from(await packBlock(block)), encodeBlock(block)]
  expect(packed.length < plain.length || packed.equals(plain)).toBe(true)
  return packed.length < plain.length
}

test.each([
  ['random data', random(131_072)],
  ['encrypted values', values(64, (n) => [`/registry/secrets/s${n}k8s:enc:aescbc:v1:`, random(4_000, n)])],
])('a block of %s is stored as it is', async (_, bytes) => expect(await isCompressed(bytes)).toBe(false))

test.each([
  ['JSON', values(3_000, (n) => [JSON.stringify({ name: `pod-${n}`, port: n * 7_919 })])],
  ['base64', Buffer.from(random(99_000).toString('base64'))],
  ['text before random data', values(1_000, (n) => [n === 999 ? random(99_000) : `{"name":"pod-${n * 7_919}"}`])],
  ['values that are half text', values(16, (n) => [random(4_096, n), Buffer.alloc(4_096, 'a line of text')])],
  ['copies of three random values', values(32, (n) => [`key${n}`, random(8_192, n % 3)])],
  ['zeros', Buffer.alloc(131_072)],
])('a block of %s is compressed', async (_, bytes) => expect(await isCompressed(bytes)).toBe(true))

test.each([
  ['JSON', values(3_000, (n) => [JSON.stringify({ name: `pod-${n}`, port: n * 7_919 })]), 2],
  ['random data', random(131_072), 0],
  ['nothing', Buffer.alloc(0), 0],
])('a block of %s is read back as it was', async (_, content, packing) => {
  const packed = await packBlock({ kind: BLOCK_SNAPSHOT, number: 1, content })
  expect(packed[1]).toBe(packing)
  const block = await readBlock(new ByteQueue(Readable.from([packed])), 1)
  expect(content.equals(block.content())).toBe(true)
})
