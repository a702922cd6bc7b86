// The events of etcd watchers that share feeds. They are compared with the events query, which
// key-history.slow.test.ts compares with a model, and their encoding is compared with that of protobufjs.
import { Writer } from '@coppice/protocol'
import * as etcd from '@coppice/vkv/etcd'
import { expect, test } from 'vitest'
import { encodeFrame, PREFIX_BYTES } from '../../../../packages/etcd-api/src/grpc/frames.ts'
import { WatchResponse } from '../../../../packages/etcd-api/src/schema/kv.ts'
import { rounds } from '../../../kit/index.mjs'
import fc from '../../../kit/seeded-fast-check.ts'
import { bytes, text } from '../../support/machine-help.ts'
import { below, deleteBelow, EventReader, filterOf, put, WatchedMachine } from '../../support/watched-machine.ts'

const encoded = (events: etcd.KeyEvent[]): Buffer => encodeFrame(WatchResponse, { events }).subarray(PREFIX_BYTES)

const shown = (events: Buffer): string[] =>
  WatchResponse.decode(events).events.map(
    ({ kv, prevKv }) => `${kv!.modRevision} ${text(kv!.key)} ${prevKv?.modRevision}`,
  )

function queried(m: WatchedMachine, filter: etcd.EventFilter, first: number): Buffer {
  const events: etcd.KeyEvent[] = []
  for (let from = first, skip = 0; ;) {
    const query = etcd.encodeEtcdRequest({ kind: etcd.QUERY_ETCD_EVENTS, events: { ...filter, from, skip, to: 0 } })
    const { revision, body } = etcd.decodeEtcdReply(m.read(query, (reply) => reply[0] === etcd.EtcdStatus.INDEXING))
    const page = etcd.readEventsPage(body)
    events.push(...page.events)
    ;({ next: from, skip } = page)
    if (from > revision) return encoded(events)
  }
}

test('an event has the bytes that protobufjs gives it', async () => {
  const number = fc.oneof(fc.maxSafeNat(), fc.constantFrom(0, 127, 128, 2 ** 14, 2 ** 32))
  const some = fc.uint8Array({ maxLength: 200, size: 'max' })
  const lease = fc.oneof(fc.constant(0n), fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }))
  const modRevision = number.map((n) => n || 1)
  const kv = fc.record({ key: some, value: some, createRevision: number, modRevision, version: number, lease })
  await fc.assert(
    fc.property(fc.record({ type: fc.nat(1), kv, prevKv: fc.option(kv, { nil: undefined }) }), (event) => {
      const out = new Writer()
      etcd.writeEvent(out, event)
      expect(Buffer.compare(out.view(), encoded([event]))).toBe(0)
    }),
  )
})

test('watchers get exactly their events, whenever they begin and pause, with any memory', async () => {
  const filters = [
    filterOf(below('a')),
    filterOf(below('a'), { prevKv: true }),
    filterOf(etcd.plainRange(bytes('a/2'), bytes('b/2')), { prevKv: true, noPut: true }),
    filterOf(etcd.plainRange(bytes('a/1'))),
  ]
  const keys = fc.constantFrom('a/1', 'a/2', 'a/3', 'b/1', 'b/2')
  const write = fc.oneof(
    { weight: 6, arbitrary: fc.tuple(keys, fc.constantFrom(0, 9, 900, 60_000, 200_000)) },
    { weight: 1, arbitrary: fc.constantFrom('a', 'b') },
  )
  const step = fc.record({
    writes: fc.array(write, { maxLength: 4 }),
    action: fc.constantFrom('watch', 'pause', 'resume', 'step', 'step', 'settle'),
    dice: fc.nat(999),
  })
  const steps = fc.array(step, { minLength: 25, maxLength: 40 })
  const property = fc.property(steps, fc.constantFrom(0, 500_000, Infinity), async (all, limit) => {
    const [m, memory] = [new WatchedMachine(), new etcd.FeedMemory(limit)]
    const hub = new etcd.EventHub(m, memory)
    const begin = (filter: etcd.EventFilter, from: number) => ({
      filter,
      from,
      reader: new EventReader(hub, filter, from),
    })
    const watchers = [0, 0, 1, 1].map((i) => begin(filters[i]!, 1))
    for (const { writes, action, dice } of all) {
      const revision = m.txn(...writes.map((each) => (typeof each === 'string' ? deleteBelow(each) : put(...each))))
      if (action === 'watch') watchers.push(begin(filters[dice % 4]!, Math.max(1, revision + 3 - (dice % 11))))
      else if (action === 'step' || action === 'settle') await m[action]()
      else watchers[dice % watchers.length]!.reader.pause(action === 'pause')
    }
    for (const { reader } of watchers) reader.pause(false)
    await m.settle()
    for (const { filter, from, reader } of watchers) {
      const [found, expected] = [Buffer.concat(reader.parts), queried(m, filter, from)]
      expect(shown(found)).toEqual(shown(expected))
      expect(found.equals(expected)).toBe(true)
    }
    expect(memory.bytes).toBe(0)
    for (const { reader } of watchers) reader.subscription.close()
    expect(m.watches.size).toBe(0)
  })
  await fc.assert(property, { numRuns: rounds(12, 200), endOnFailure: true })
})
