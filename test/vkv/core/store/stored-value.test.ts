// A machine with value files beside one that keeps everything in memory. Their replies, hashes, journals and snapshots
// must be the same (V1), and damage must never become a result (V3).
import { EMPTY_BYTES, MAX_ETCD_READ_BYTES, Writer } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import * as kv from '@coppice/vkv/core'
import * as etcd from '@coppice/vkv/etcd'
import * as wire from '@coppice/vkv/internal'
import { expect, test, vi } from 'vitest'
import { placesOf } from '../../../../packages/replica/src/core/journal/values/block-values.ts'
import { ValueOrders } from '../../../../packages/vkv/src/core/store/value-orders.ts'
import { markJsonConditions } from '../../../../packages/vkv/src/core/wire/operations/json-conditions.ts'
import { FLAG_PATTERN } from '../../../../packages/vkv/src/core/wire/operations/operations.ts'
import { VALUE_LIKE } from '../../../../packages/vkv/src/core/wire/operations/txn-operations.ts'
import { rounds } from '../../../kit/index.mjs'
import fc from '../../../kit/seeded-fast-check.ts'
import { JournaledMachine } from '../../support/journaled-machine.ts'
import { bytes, text } from '../../support/machine-help.ts'

const KEYS = ['a', 'b', 'c', 'd'].map(bytes)
/** With its key, a value of 16,367 bytes is the longest that fits into a slot. */
const VALUES = ['7', ...[31, 32, 40, 16_367, 16_368, 70_000].map((n) => 'v'.repeat(n)), 'w'.repeat(40)].map(bytes)
const ALL = etcd.plainRange(bytes('a'), bytes('z'))
const key = fc.constantFrom(...KEYS)
const value = fc.constantFrom(...VALUES)

const pattern = fc.option(fc.constantFrom(bytes('v\0v\0'), bytes('w\0\0')), { nil: undefined, freq: 2 })

/** With a pattern, this is an operation of an old log. */
function condPut(key: Uint8Array, next: Uint8Array, like: Uint8Array | undefined): Uint8Array {
  const operation = kv.encodeCondPut(key, like ?? next, next)
  if (like !== undefined) operation[1]! |= FLAG_PATTERN
  return operation
}

const merge = (member: string, keys = [bytes('m')]) =>
  wire.encodeMerge(
    keys.map((key) => ({
      key,
      type: bytes('set'),
      typeVersion: 1,
      rule: EMPTY_BYTES,
      lca: { version: 0 },
      incoming: { value: bytes(JSON.stringify([member.padEnd(40)])) },
    })),
  )
const etcdWrite = (...success: etcd.RequestOp[]) =>
  etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_TXN, floor: 0, txn: { compare: [], success, failure: [] } })

const txn = fc
  .tuple(key, key, value, fc.nat(12), fc.constantFrom(wire.VALUE_EQUAL, wire.VALUE_NOT_EQUAL), pattern)
  .map(([key, other, value, length, relation, pattern]) => {
    const gets = [key, other].map((each) => ({ kind: wire.STEP_GET, key: each }) as const)
    const like = relation + VALUE_LIKE - wire.VALUE_EQUAL
    const comparison = pattern === undefined ? { relation, key, value } : { relation: like, key, value: pattern }
    const comparisons = Array.from({ length }, () => comparison) as wire.Comparison[]
    return wire.encodeTxn({
      guards: [],
      comparisons,
      success: [...gets, { kind: wire.STEP_PUT, key, value }],
      failure: gets,
    })
  })
/** Two spellings of a value of each size, of which two of the largest exceed what the store parses. */
const json = fc.constantFrom(
  ...[1, 40, 70_000, 140_000].flatMap((n) => [`[1]${' '.repeat(n)}`, `${' '.repeat(n)}[1]`, `[${n}]`]).map(bytes),
)
const onJson = fc.oneof(
  fc.tuple(key, json).map((each) => kv.encodePut(...each)),
  fc.tuple(key, json, json).map((each) => asJson(kv.encodeCondPut(...each))),
  fc
    .tuple(
      fc.array(fc.record({ key, value: json, relation: fc.constantFrom(wire.VALUE_EQUAL, wire.VALUE_NOT_EQUAL) }), {
        maxLength: 4,
      }),
      key,
    )
    .map(([comparisons, key]) =>
      asJson(wire.encodeTxn({ guards: [], comparisons, success: [{ kind: wire.STEP_GET, key }], failure: [] })),
    ),
)

function asJson(operation: Uint8Array): Uint8Array {
  const parsed = new wire.ParsedOperation()
  parsed.parse(operation, 0, operation.length)
  markJsonConditions(parsed, operation, () => true)
  return operation
}

const put = fc.record({ key, value, lease: fc.constant(0n), prevKv: fc.boolean(), ignoreLease: fc.constant(false) })
const operation = fc.oneof(
  { weight: 4, arbitrary: fc.tuple(key, value).map((each) => kv.encodePut(...each)) },
  fc.tuple(key, value, value).map((each) => kv.encodeCondPut(...each)),
  fc.tuple(key, value, pattern).map(([each, next, like]) => condPut(each, next, like)),
  key.map((each) => kv.encodeDelete(each)),
  key.map((each) => wire.encodeIncrement(each, 1)),
  key.map((each) => wire.encodeExpire(each, 3_600_000)),
  txn,
  { weight: 4, arbitrary: onJson },
  fc.tuple(fc.nat(20), txn).map(([n, each]) => kv.encodeOnce({ key: bytes(`once${n}`), keepMs: 100_000 }, each)),
  fc.nat(9).map((n) => merge(String(n))),
  put.map((each) => etcdWrite({ requestPut: { ...each, value: EMPTY_BYTES, ignoreValue: true } })),
  fc
    .tuple(put, fc.nat(2), fc.nat(2))
    .map(([each, limit, sortOrder]) =>
      etcdWrite(
        { requestPut: { ...each, ignoreValue: false } },
        { requestRange: { ...ALL, limit, sortOrder, sortTarget: etcd.SortTarget.VALUE } },
      ),
    ),
  key.map((each) => etcdWrite({ requestDeleteRange: { key: each, rangeEnd: bytes('d'), prevKv: true } })),
)
const QUERIES = [
  kv.encodeGetMany(KEYS),
  kv.encodeRange({ table: kv.TABLE_KEYS, limit: 9 }),
  wire.encodeGetMergeable(bytes('m')),
]

function machines(): [JournaledMachine, JournaledMachine] {
  const both = [false, true].map((hasValueFiles) => new JournaledMachine(1_000_000, 1_000_000, hasValueFiles))
  for (const m of both) m.apply(etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_ENABLE }))
  return both as never
}

test('where a value lies changes no reply, no hash and no block of the journal', async () => {
  const batches = fc.array(fc.tuple(fc.array(operation, { minLength: 3 }), fc.nat(2)), { minLength: 5 })
  const check = fc.property(batches, (all) => {
    const [plain, stored] = machines()
    const expectSame = (run: (m: JournaledMachine) => Uint8Array) =>
      expect(Buffer.compare(run(stored), run(plain))).toBe(0)
    for (const [operations, how] of all) {
      const apply = () => operations.forEach((each) => expectSame((m) => m.apply(each)))
      if (how === 0) apply()
      else stored.snapshot(apply)
      if (how === 2) stored.crash()
      for (const query of QUERIES) expectSame((m) => m.readOnce(query))
      expect(stored.machine.hash()).toBe(plain.machine.hash())
      expect(stored.journal.hash(nodeBytes)).toBe(plain.journal.hash(nodeBytes))
    }
    expect(stored.disk.values.end).toBeGreaterThan(0)
  })
  await fc.assert(check, { numRuns: rounds(10, 2_000) })
})

test('the values that are loaded ahead of an operation are all that it reads from the disk', async () => {
  let loaded = 0
  const check = fc.property(fc.array(operation, { minLength: 40, maxLength: 60 }), (operations) => {
    const [, m] = machines()
    const values = m.journal.values!
    const read = vi.spyOn(m.disk.values, 'read')
    for (const each of operations) {
      for (const batch of m.machine.journalUser.values!.neededBy(each, 0, each.length) ?? []) {
        for (const needed of batch.values) values.loader.ahead.set(needed.address, values.job.read(needed))
        loaded += batch.values.length
      }
      read.mockClear()
      m.apply(each)
      expect(read).not.toHaveBeenCalled()
      values.loader.ahead.age()
      values.loader.ahead.age()
    }
  })
  await fc.assert(check, { numRuns: rounds(20, 2_000) })
  expect(loaded).toBeGreaterThan(100)
})

test('the values of a sorted range with a limit are loaded ahead of its write', () => {
  const [, m] = machines()
  const keys = Array.from({ length: 600 }, (_, i) => `k${i}`)
  for (const key of keys) m.apply(kv.encodePut(bytes(key), VALUES[3]!))
  const entry = etcdWrite(
    { requestRange: { ...ALL, limit: 20, sortOrder: 2, sortTarget: etcd.SortTarget.MOD } },
    { requestDeleteRange: { key: bytes('other'), rangeEnd: EMPTY_BYTES, prevKv: false } },
  )
  const batches = [...m.machine.journalUser.values!.neededBy(entry, 0, entry.length)!]
  expect(batches.flatMap(({ values }) => values.map(({ key }) => text(key)))).toEqual(keys.slice(-20).reverse())
})

test('a write that repeats a range comparison keeps no result for each value that was ever compared', () => {
  const [, m] = machines()
  const values = m.journal.values!
  const of = vi.spyOn(ValueOrders.prototype, 'of')
  const fields = { version: 0, createRevision: 0, modRevision: 0, lease: 0n, value: bytes('!') }
  const compare = [{ ...ALL, ...fields, target: etcd.CompareTarget.VALUE, result: etcd.CompareResult.GREATER }]
  const success = [{ requestDeleteRange: { key: bytes('other'), rangeEnd: EMPTY_BYTES, prevKv: false } }]
  const entry = etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_TXN, floor: 0, txn: { compare, success, failure: [] } })
  for (let i = 0; i < 100; i++) {
    m.apply(kv.encodePut(KEYS[i % 2]!, VALUES[3]!))
    for (const batch of m.machine.journalUser.values!.neededBy(entry, 0, entry.length)!)
      for (const needed of batch.values) values.loader.ahead.set(needed.address, values.job.read(needed))
  }
  expect(of.mock.results.at(-1)!.value.orders.size).toBeLessThan(10)
  of.mockRestore()
})

test('nothing is loaded for a write that only replaces a value, also if its other branch would read it', () => {
  const [, m] = machines()
  const key = KEYS[0]!
  m.apply(kv.encodePut(key, VALUES[4]!))
  const update = (modRevision: number) => {
    const fields = { version: 0, createRevision: 0, modRevision, lease: 0n, value: EMPTY_BYTES }
    const compare = [{ key, rangeEnd: EMPTY_BYTES, target: etcd.CompareTarget.MOD, result: 0, ...fields }]
    const requestPut = { key, value: VALUES[0]!, lease: 0n, prevKv: false, ignoreValue: false, ignoreLease: false }
    const txn = { compare, success: [{ requestPut }], failure: [{ requestRange: etcd.plainRange(key) }] }
    return etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_TXN, floor: 0, txn })
  }
  const countFor = (entry: Uint8Array) =>
    [...(m.machine.journalUser.values!.neededBy(entry, 0, entry.length) ?? [])].flatMap(({ values }) => values).length
  const entries = [kv.encodePut(key, VALUES[0]!), kv.encodeDelete(key), update(m.log.length), update(1)]
  expect(entries.map(countFor)).toEqual([0, 0, 0, 1])
})

test.each([
  ['a merge', merge('other')],
  [
    'a put that keeps its value',
    etcdWrite({
      requestPut: {
        key: KEYS[0]!,
        value: EMPTY_BYTES,
        lease: 0n,
        prevKv: false,
        ignoreValue: true,
        ignoreLease: false,
      },
    }),
  ],
])('%s that depends on a damaged value has no result', (_, entry) => {
  const [, m] = machines()
  m.apply(kv.encodePut(KEYS[0]!, VALUES[4]!))
  expect(text(m.apply(merge('first')))).toContain('"ok":true')
  m.snapshot()
  m.crash()
  for (const extent of m.disk.values.extents) extent.bytes[5]! ^= 1
  expect(() => m.apply(entry)).toThrow('of the value files is damaged')
})

test('a logged comparison takes its operand as the copy of a lost value with the same checksum', () => {
  const [plain, m] = machines()
  for (const each of [plain, m]) each.apply(kv.encodePut(KEYS[0]!, VALUES[4]!))
  m.snapshot()
  m.crash()
  for (const extent of m.disk.values.extents) extent.bytes[5]! ^= 1
  const entry = kv.encodeCondPut(KEYS[0]!, VALUES[4], VALUES[0])
  expect(m.apply(entry)).toEqual(plain.apply(entry))
  expect(m.machine.hash()).toBe(plain.machine.hash())
})

test('the next entry needs a lost value only if the comparisons before it hold', () => {
  const [, m] = machines()
  const [key, flag, value] = [KEYS[0]!, bytes('zz'), VALUES[4]!]
  m.apply(kv.encodePut(key, value))
  m.snapshot()
  m.crash()
  for (const extent of m.disk.values.extents) extent.bytes[5]! ^= 1
  const table = m.machine.journalUser.values!
  const reference = {
    ...(table.find(key, m.log.length) as { address: number; length: number; crc: number }),
    key,
    version: m.log.length,
  }
  m.journal.values!.lost.set(reference.address, reference)
  const { EQUAL, GREATER } = etcd.CompareResult
  const fields = { rangeEnd: EMPTY_BYTES, version: 0, createRevision: 0, modRevision: 0, lease: 0n, value }
  const ordering = { ...fields, key, target: etcd.CompareTarget.VALUE, result: GREATER }
  const guarded = (compare: etcd.Compare[], ...steps: etcd.RequestOp[]) => {
    const exists = { ...fields, key: flag, target: etcd.CompareTarget.VERSION, result: GREATER }
    const success = [...steps, { requestDeleteRange: { key: flag, rangeEnd: EMPTY_BYTES, prevKv: false } }]
    return etcd.encodeEtcdRequest({
      kind: etcd.OP_ETCD_TXN,
      floor: 0,
      txn: { compare: [exists, ...compare], success, failure: [] },
    })
  }
  const comparisons: wire.Comparison[] = [
    { relation: wire.EXISTS, key: flag },
    { relation: wire.VALUE_EQUAL, key, value },
  ]
  const entries = [
    wire.encodeTxn({ guards: [], comparisons, success: [{ kind: wire.STEP_DELETE, key }], failure: [] }),
    guarded([ordering]),
    guarded([{ ...ordering, result: EQUAL }]),
    guarded([{ ...ordering, rangeEnd: ALL.rangeEnd }]),
    guarded([], { requestTxn: { compare: [ordering], success: [], failure: [] } }),
    guarded([], { requestRange: { ...ALL, sortTarget: etcd.SortTarget.VALUE } }),
    guarded([], {
      requestPut: { key, value: EMPTY_BYTES, lease: 0n, prevKv: false, ignoreValue: true, ignoreLease: false },
    }),
  ]
  const needs = (isNext: boolean) =>
    entries.map((entry) =>
      [...(table.neededBy(entry, 0, entry.length, isNext) ?? [])].some(({ values }) => values.length > 0),
    )
  expect(needs(false)).not.toContain(false)
  expect(needs(true)).not.toContain(true)
  for (const entry of entries) m.apply(entry)
  m.apply(kv.encodePut(flag, VALUES[0]!))
  expect(needs(true)).not.toContain(false)
})

test('the search of a damaged block for a value does not fail, and finds a value before the damage', () => {
  const [m] = machines()
  const [key, value] = [KEYS[0]!, VALUES[3]!]
  const wanted = { key, version: m.log.length + 1, length: value.length, crc: 0 }
  for (const each of [value, VALUES[0]!, VALUES[1]!]) m.apply(kv.encodePut(key, each))
  const open = m.journal.blocks.at(-1)!
  const block = open.bytes!.slice(0, open.length)
  const places = placesOf(block, wanted)
  expect(places.map((at) => text(block.subarray(at, at + value.length)))).toEqual([text(value), text(value)])
  for (let at = 0; at < block.length; at++)
    for (const damaged of [block.with(at, 0xff), block.slice().fill(0, at), block.slice(0, at)]) {
      const found = placesOf(damaged, wanted)
      if (at >= places[0]! + value.length) expect(found).toContain(places[0])
    }
})

const MANY = Array.from({ length: 100 }, (_, n) => bytes(`m${n}`))
const manyTxn = (comparisons: wire.Comparison[], kind: typeof wire.STEP_GET | typeof wire.STEP_DELETE) =>
  wire.encodeTxn({
    guards: [],
    comparisons,
    success: [...MANY.map((key) => ({ kind, key })), { kind: wire.STEP_PUT, key: KEYS[0]!, value: VALUES[0]! }],
    failure: [],
  })
const first = bytes(JSON.stringify(['first'.padEnd(40)]))

test.each([
  ['a merge', merge('other', MANY)],
  [
    'a transaction',
    manyTxn(
      MANY.map((key) => ({ relation: wire.VALUE_EQUAL, key, value: first })),
      wire.STEP_DELETE,
    ),
  ],
  ['a stored reply', kv.encodeOnce({ key: bytes('once'), keepMs: 1_000 }, manyTxn([], wire.STEP_GET))],
])('%s that needs many values from a slow disk waits for one read of all', (_, entry) => {
  const [plain, m] = machines()
  for (const each of [plain, m]) each.apply(merge('first', MANY))
  m.snapshot()
  m.crash()
  const values = m.journal.values!
  const out = new Writer()
  values.job.begin('entry', out)
  values.job.mayWait = true
  values.loader.connect(() => expect.unreachable())
  m.disk.values.isFast = false
  const fill = vi.spyOn(values, 'fill')
  const index = (m.journal.index = m.log.length + 1)
  const job = m.machine.slicing.apply(index, 10 * index, entry, 0, entry.length, out, m.journal)
  while (job?.next().done === false) if (values.job.isWaiting) m.runRequests()
  expect(fill).toHaveBeenCalledOnce()
  expect(fill.mock.calls[0]![1].length).toBeGreaterThan(90)
  expect(out.take()).toEqual(plain.apply(entry))
  expect(m.machine.hash()).toBe(plain.machine.hash())
})

function withManyValues(last = VALUES[3]!) {
  const m = new JournaledMachine(1_000_000, 1_000_000, true)
  m.apply(etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_ENABLE }))
  const overwrite = () => {
    for (let n = 100; n < 200; n++) m.apply(kv.encodePut(bytes(`k${n}`), n === 199 ? last : VALUES[3]!))
  }
  overwrite()
  const ask = (compare: etcd.Compare[], ...success: etcd.RequestOp[]) =>
    m.readOnce(etcd.encodeEtcdRequest({ kind: etcd.QUERY_ETCD_TXN, txn: { compare, success, failure: [] } }))
  return { overwrite, ask }
}

test('a comparison of many values ends although all of them keep being overwritten', () => {
  const { overwrite, ask } = withManyValues()
  const unused = { version: 0, createRevision: 0, modRevision: 0, lease: 0n }
  const test = { target: etcd.CompareTarget.VALUE, result: etcd.CompareResult.GREATER, value: bytes('a') }
  const compare = { key: ALL.key, rangeEnd: ALL.rangeEnd, ...unused, ...test }
  expect(ask([compare])).not.toEqual(ask([]))
  overwrite()
  expect(ask([compare])).toEqual(ask([]))
})

test('only a sort that the gateway can complete, of many values, is left to it', () => {
  const isDeferred = (range: Partial<etcd.RangeRequest>, last?: Uint8Array) => {
    const requestRange = { ...ALL, sortTarget: etcd.SortTarget.VALUE, ...range }
    return !text(withManyValues(last).ask([], { requestRange }))!.includes('k100')
  }
  expect(isDeferred({})).toBe(true)
  expect(isDeferred({ rangeEnd: bytes('k110') })).toBe(false)
  expect(isDeferred({ keysOnly: true })).toBe(true)
  const large = bytes('w'.repeat(MAX_ETCD_READ_BYTES / 50))
  expect([0, 50, 51].map((limit) => isDeferred({ keysOnly: true, limit }, large))).toEqual([false, true, false])
})
