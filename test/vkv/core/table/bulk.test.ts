// The two paths that handle many keys at once: loading a snapshot, and prefetching the keys of a batch.
import { expect, test, vi } from 'vitest'
import { Writer } from '@coppice/protocol'
import { encodeDelete, encodeGet, encodePut } from '@coppice/vkv/core'
import { MIN_PREFETCH_KEYS } from '../../../../packages/vkv/src/core/native/prefetch.ts'
import { TableCapture, TableLoader } from '../../../../packages/vkv/src/core/table/capture.ts'
import { hashKey } from '../../../../packages/vkv/src/core/table/hash-index.ts'
import { Leaf } from '../../../../packages/vkv/src/core/table/key-leaf.ts'
import { Table } from '../../../../packages/vkv/src/core/table/table.ts'
import fc from '../../../kit/seeded-fast-check.ts'
import { bytes, DrivenMachine, text } from '../../support/machine-help.ts'

const keyOf = (n: number) => `key-${String(n).padStart(6, '0')}`

function put(table: Table, version: number, name: string, content: string): void {
  const [key, value] = [bytes(name), bytes(content)]
  table.put(table.find(key, 0, key.length), version, key, 0, key.length, value, 0, value.length)
}

/** Captures a table with `size` keys. Each key in `changed` is overwritten first, and so arrives out of order. */
function piecesOf(size: number, changed: readonly number[], pieceBytes: number): Uint8Array[] {
  const table = new Table()
  for (let n = 0; n < size; n++) put(table, n + 1, keyOf(n), `value ${n}`)
  const capture = new TableCapture([table], { lastIndex: size, elapsedMs: 0, onceBytes: 0 })
  for (const n of changed) put(table, size + 1, keyOf(n % size), 'later')
  const pieces: Uint8Array[] = []
  for (let piece; (piece = capture.next(pieceBytes)) !== undefined;) pieces.push(piece.slice())
  return pieces
}

function loaded(pieces: readonly Uint8Array[]): Table {
  const table = new Table()
  const loader = new TableLoader([table], () => undefined)
  for (const piece of pieces) loader.add(piece)
  loader.finish()
  return table
}

test('every key of a loaded snapshot is found by hash and by range, in whatever order it arrived', async () => {
  const sizes = fc.constantFrom(1, 127, 128, 129, 769, 3_000)
  const property = fc.property(sizes, fc.array(fc.nat()), fc.constantFrom(50, 5_000, 1e6), (size, changed, piece) => {
    const table = loaded(piecesOf(size, changed, piece))
    const expected = Array.from({ length: size }, (_, n) => [keyOf(n), `value ${n}`])
    const scanned: unknown[] = []
    table.scan(bytes(''), 0, 0, false, (at) => scanned.push([text(table.keyOf(at)), text(table.valueOf(at))]) > 0)
    expect(scanned).toEqual(expected)
    const found = expected.map(([key]) => [key, text(table.valueOf(table.find(bytes(key!), 0, key!.length)))])
    expect(found).toEqual(expected)
  })
  await fc.assert(property, { numRuns: 40 })
})

test('keys and values of any length and alignment survive a snapshot that is written while they change', async () => {
  // Few letters give long common prefixes, and keys that are prefixes of others.
  const key = fc.string({ unit: fc.constantFrom('\0', 'a', 'é'), minLength: 1, maxLength: 14, size: 'max' })
  const length = fc.oneof(fc.nat(9), fc.integer({ min: 225, max: 260 }))
  const entries = fc.uniqueArray(fc.tuple(key, length), { selector: ([name]) => name, maxLength: 1_500, size: 'max' })
  const property = fc.property(entries, fc.array(fc.nat(), { maxLength: 600, size: 'max' }), (pairs, changed) => {
    const expected = pairs.map(([name, n]) => [name, `${n}-é-`.repeat(n).slice(0, n)] as const)
    const source = new Table()
    for (const [name, value] of expected) put(source, 1, name, value)
    const capture = new TableCapture([source], { lastIndex: 1, elapsedMs: 0, onceBytes: 0 })
    const pieces: Uint8Array[] = []
    for (let piece; (piece = capture.next(5_000)) !== undefined;) {
      pieces.push(piece.slice())
      for (const n of changed.splice(0, 40)) put(source, 2, expected[n % expected.length]?.[0] ?? 'new', 'later')
    }
    const table = loaded(pieces)
    expected.sort(([a], [b]) => Buffer.compare(bytes(a), bytes(b)))
    const scanned: unknown[] = []
    table.scan(bytes(''), 0, 0, false, (at) => scanned.push([text(table.keyOf(at)), text(table.valueOf(at))]) > 0)
    expect(scanned).toEqual(expected)
    // A removal finds its key through the hash index and through the tree's separators.
    for (const name of expected.map(([each]) => bytes(each))) table.remove(table.find(name, 0, name.length), 3)
    expect(table.count).toBe(0)
  })
  await fc.assert(property, { numRuns: 25 })
})

test('a few keys that arrive early do not make the loader search the tree for all others', () => {
  const pieces = piecesOf(5_000, [4_999, 2_500, 100], 5_000)
  const searches = vi.spyOn(Leaf.prototype, 'lowerBound')
  loaded(pieces)
  const count = searches.mock.calls.length
  searches.mockRestore()
  expect(count).toBeLessThan(100)
})

test.each([0, 1, 127, 128, 298])('a snapshot that has key %i twice is rejected', (n) => {
  const piece = Buffer.concat(piecesOf(300, [], 1e6))
  piece.write(keyOf(n), piece.indexOf(keyOf(299)))
  expect(() => loaded([new Uint8Array(piece)])).toThrow('duplicate key')
})

function batchOf(requests: readonly Uint8Array[]): Uint8Array {
  const out = new Writer()
  for (const request of requests) {
    out.u32(request.length)
    out.raw(request)
  }
  return out.take()
}

function largeMachine() {
  const { machine } = new DrivenMachine()
  for (let n = 0; n < MIN_PREFETCH_KEYS; n++) put(machine.keys, n + 1, keyOf(n), 'value')
  return machine
}

test.each([
  ['operation', (key: Uint8Array) => encodePut(key, bytes('value'))],
  ['operation', (key: Uint8Array) => encodeDelete(key)],
  ['query', (key: Uint8Array) => encodeGet(key)],
] as const)('prefetching a batch of %s requests loads the keys that it looks up', (what, encode) => {
  const machine = largeMachine()
  const keys = Array.from({ length: 20 }, (_, n) => bytes(keyOf(n * 1_000)))
  const prefetch = vi.spyOn(machine.keys, 'prefetch').mockReturnValue()
  machine.prefetch(what, batchOf(keys.map(encode)), 0, keys.length)
  const [hashes, count] = prefetch.mock.calls[0]!
  expect([...hashes.subarray(0, count)]).toEqual(keys.map((key) => hashKey(key, 0, key.length)))
})

test('prefetching invalid requests changes nothing', async () => {
  const machine = largeMachine()
  const before = machine.hash()
  const request = fc.uint8Array({ maxLength: 12, max: 3 })
  const batches = fc.array(request, { minLength: 8, maxLength: 2_000, size: 'max' })
  const property = fc.property(fc.constantFrom('operation', 'query'), batches, (what, requests) =>
    machine.prefetch(what, batchOf(requests), 0, requests.length),
  )
  await fc.assert(property, { numRuns: 20 })
  expect(machine.hash()).toBe(before)
})

test.each([0, 20_000])('a table that begins with %i keys finds exactly its keys as it grows and shrinks', (first) => {
  const table = loaded(piecesOf(first, [], 1e6))
  const find = (n: number): number => table.find(bytes(keyOf(n)), 0, keyOf(n).length)
  let size = first
  for (const next of [8_191, 8_192, 9_000, 33, 32, 9_000, 0, 100]) {
    for (; size < next; size++) put(table, 30_000, keyOf(size), 'new')
    while (size > next) table.remove(find(--size), 30_000)
    const wrong = Array.from({ length: 9_001 }, (_, n) => n).filter((n) => (find(n) !== 0) !== n < size)
    expect([table.count, wrong]).toEqual([size, []])
  }
})
