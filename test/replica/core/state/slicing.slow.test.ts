// Long work runs in slices (R10). Nothing sees half of an entry, and messages that need no state do not wait.
import { EMPTY_BYTES, MAX_RECORD_BYTES, NEWEST_PROTOCOL } from '@coppice/protocol'
import { decodeCountReply, decodeGetReply, encodeCount, encodeGet, encodePut, TABLE_KEYS } from '@coppice/vkv/core'
import type { KvMachine } from '@coppice/vkv/core'
import * as etcd from '@coppice/vkv/etcd'
import { expect, test, vi } from 'vitest'
import { bytes } from '../../../vkv/support/machine-help.ts'
import { packed } from '../../support/clerk.ts'
import { StoreClient } from '../../support/store-client.ts'

const KEYS = 6_000
const ALL = etcd.plainRange(bytes('k/'), bytes('k0'))
const COUNT = encodeCount(TABLE_KEYS, { prefix: bytes('k/') })
const LARGE = new Uint8Array(MAX_RECORD_BYTES + 1)
const txnOf = (...success: etcd.RequestOp[]): etcd.TxnRequest => ({ compare: [], success, failure: [] })
const writing = (...steps: etcd.RequestOp[]) =>
  etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_TXN, floor: 0, txn: txnOf(...steps) })
const DELETE_ALL = writing({ requestDeleteRange: { ...ALL, prevKv: false } })

function filled(options: ConstructorParameters<typeof StoreClient>[0] = {}) {
  const client = new StoreClient(options)
  const { c } = client.setup
  const put = { value: EMPTY_BYTES, lease: 0n, prevKv: false, ignoreValue: false, ignoreLease: false }
  for (let first = 0; first < KEYS; first += 2_000)
    client.submit([
      writing(...Array.from({ length: 2_000 }, (_, i) => ({ requestPut: { ...put, key: bytes(`k/${first + i}`) } }))),
    ])
  c.run(50)
  const keysAt = (id: string): number => (c.server(id).machine as unknown as KvMachine).counts.keys
  /** Gives a replica no further slices until the returned function is called. */
  const withholdSlices = (id: string): (() => void) => {
    const core = c.server(id).core!
    const step = core.step.bind(core)
    core.step = (now, input) => (input.kind === 'apply' ? [] : step(now, input))
    Object.defineProperty(core, 'wantsApply', { value: false, configurable: true })
    return () => {
      core.step = step
      Reflect.deleteProperty(core, 'wantsApply')
      c.input(id, { kind: 'apply' })
    }
  }
  const pauseInDelete = (id: string): (() => void) => {
    client.send([DELETE_ALL])
    c.run(1_000, () => keysAt(id) < KEYS)
    const resume = withholdSlices(id)
    c.run(20)
    expect(keysAt(id)).toBeGreaterThan(0)
    return resume
  }
  return { client, c, keysAt, withholdSlices, pauseInDelete }
}

test('a primary in the middle of a delete holds reads and writes, and answers them in order afterwards', () => {
  const { client, c, pauseInDelete } = filled()
  const resume = pauseInDelete('a')
  client.ask([COUNT])
  c.run(5)
  client.send([encodePut(bytes('k/new'), bytes('v'))])
  c.run(200)
  expect(client.received).toEqual([])
  resume()
  const [deleted, count] = client.replies(3)
  expect(etcd.readTxnResult(etcd.decodeEtcdReply(deleted!).body).results).toMatchObject([{ count: KEYS }])
  expect(decodeCountReply(count!)).toBe(0)
  expect(decodeGetReply(client.read([encodeGet(bytes('k/new'))])[0]!)).toBeDefined()
})

test('a primary in the middle of a delete sends heartbeats and answers status requests', () => {
  const { client, c, keysAt, pauseInDelete } = filled()
  pauseInDelete('a')
  const keys = keysAt('a')
  c.sent.length = 0
  c.client('a', 1, { kind: 'status', requestId: 1 })
  c.run(500)
  expect(client.received.map(({ kind }) => kind)).toEqual(['statusAnswer'])
  const kinds = c.sent.filter(({ from }) => from === 'a').map(({ message }) => message.kind)
  expect(kinds).toEqual(expect.arrayContaining(['commit', 'report']))
  expect(keysAt('a')).toBe(keys)
})

test('a backup in the middle of a delete acknowledges later records, until it is too far behind', () => {
  const { client, c, pauseInDelete } = filled()
  const resume = pauseInDelete('b')
  client.replies(1)
  const puts = Array.from({ length: 1_024 }, () => encodePut(bytes('other'), EMPTY_BYTES))
  for (let i = 0; i < 15; i++) client.submit(puts)
  client.send(puts)
  c.run(100)
  expect(client.received).toEqual([])
  resume()
  client.replies(puts.length)
  expect(c.view('b').stateHash()).toBe(c.view('a').stateHash())
})

test('a watcher receives no event of a delete before all its keys are gone', () => {
  const { client, c, keysAt, withholdSlices } = filled()
  const watch = { watchId: 1, stream: 0, exact: false, topic: bytes('k/'), from: 0, credit: 1 << 20 }
  c.client('b', 1, { kind: 'watch', ...watch })
  c.run(50)
  client.received.length = 0
  withholdSlices('a')
  client.send([DELETE_ALL])
  expect(c.run(1_000, () => client.received.some(({ kind }) => kind === 'changes'))).toBe(true)
  expect(keysAt('b')).toBe(0)
})

test('a snapshot that is due during a delete contains the whole delete', () => {
  const { client, c, keysAt } = filled({ ids: ['a'], snapshotEveryBytes: 1 })
  client.submit([DELETE_ALL])
  const { nextIndex } = c.view('a')
  expect(c.run(60_000, () => c.server('a').disk.snapshot?.header.index === nextIndex)).toBe(true)
  c.crash('a')
  c.start('a')
  expect(keysAt('a')).toBe(0)
})

test('a snapshot starts while heavy requests keep every slice busy', () => {
  const { client, c } = filled({ ids: ['a'], snapshotEveryBytes: 1 })
  c.run(5_000)
  const core = c.server('a').core!
  const step = core.step.bind(core)
  // A busy driver offers time for captures only between slices, when the next entry has already begun.
  core.step = (now, input) => (input.kind === 'capture' ? [] : step(now, input))
  Object.defineProperty(core, 'wantsCapture', { value: false })
  const started = vi.spyOn(c.server('a').machine, 'getState')
  const sorted = { requestRange: { ...ALL, sortTarget: etcd.SortTarget.VALUE, limit: 1 } }
  client.submit([encodePut(bytes('large'), new Uint8Array(1 << 20))])
  for (let i = 0; i < 4; i++) client.send([writing(sorted, sorted)], 'at once')
  client.replies(4)
  expect(started).toHaveBeenCalled()
})

test.each([
  [
    'a large request of the same clerk',
    (client: StoreClient) => client.send([encodePut(bytes('x'), LARGE)], 'at once'),
  ],
  [
    'a request of an unknown clerk',
    ({ setup }: StoreClient) => {
      const ids = { clerkId: 1_000_000, firstRequestId: 1, firstIncomplete: 1, count: 1 }
      const message = { kind: 'requests', ...ids, ops: packed([encodePut(bytes('x'), EMPTY_BYTES)]) } as const
      setup.c.input('a', { kind: 'client', connection: 2, version: NEWEST_PROTOCOL, message })
    },
  ],
])('%s does not make the primary finish a delete in one step', (_title, send) => {
  const { client, c, keysAt, withholdSlices } = filled()
  withholdSlices('a')
  client.send([DELETE_ALL], 'at once')
  send(client)
  c.run(20)
  expect(keysAt('a')).toBeGreaterThan(0)
})

test('a long query at a backup sees none of the entries that arrive meanwhile, and survives its receive buffer', () => {
  const { client, c, withholdSlices } = filled()
  const sorted = { requestRange: { ...ALL, sortTarget: etcd.SortTarget.VALUE, limit: 1 } }
  const query = etcd.encodeEtcdRequest({ kind: etcd.QUERY_ETCD_TXN, txn: txnOf(sorted, sorted, sorted) })
  client.read([COUNT], 'b')
  c.run(500)
  const resume = withholdSlices('b')
  const ops = packed([query, COUNT])
  const reads = { kind: 'reads', firstReadId: 100, count: 2, minEpoch: 0, minIndex: 0, stale: false, ops } as const
  c.input('b', { kind: 'client', connection: 1, version: NEWEST_PROTOCOL, message: reads })
  ops.buffer.fill(0xff)
  const deleteIndex = c.view('a').nextIndex
  client.submit([DELETE_ALL])
  c.run(20)
  resume()
  c.run(1_000, () => client.received.length > 0)
  expect(client.received[0]).toMatchObject({ kind: 'readReplies', minIndex: deleteIndex })
  const [lists, count] = client.replies(2)
  expect(etcd.readTxnResult(etcd.decodeEtcdReply(lists!).body).results).toMatchObject(Array(3).fill({ count: KEYS }))
  expect(decodeCountReply(count!)).toBe(0)
})

test('one message of reads produces at most one message of answers, however many slices it takes', () => {
  const client = new StoreClient({ ids: ['a'] })
  client.submit([encodePut(bytes('large'), new Uint8Array(4 << 20))])
  client.ask(Array.from({ length: 1_000 }, () => encodeGet(bytes('large'))))
  client.setup.c.run(1_000, () => client.received.at(-1)?.kind === 'refused')
  expect(client.received.pop()).toMatchObject({ reason: 'overloaded', count: 991 })
  expect(client.replies(9)).toHaveLength(9)
})
