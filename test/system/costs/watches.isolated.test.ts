// The cost to a replica of many watchers and readers of the past, counted in changes, records, disk reads and bytes.
import { MAX_WATCHES_PER_CONNECTION } from '@coppice/protocol'
import * as etcd from '@coppice/vkv/etcd'
import { expect, test } from 'vitest'
import { Responses } from '../../../packages/etcd-api/src/watch/responses.ts'
import { KeptSearches } from '../../../packages/vkv/src/core/store/history/kept-searches.ts'
import { workDone } from '../../../packages/vkv/src/core/table/work.ts'
import { bytes } from '../../vkv/support/machine-help.ts'
import { below, deleteBelow, EventReader, filterOf, put, WatchedMachine } from '../../vkv/support/watched-machine.ts'

const times = <T>(count: number, make: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i))
const sizeOf = ({ parts }: EventReader): number => parts.reduce((sum, { length }) => sum + length, 0)

function started(limit?: number) {
  const [m, memory] = [new WatchedMachine(), new etcd.FeedMemory(limit)]
  return { m, memory, hub: new etcd.EventHub(m, memory) }
}

/** Writes 5,000 changes in 100 revisions, and restarts, so that all are on the disk. */
function writeHistory(m: WatchedMachine, keyOf: (i: number) => string): void {
  times(100, () => m.txn(...times(50, (i) => put(keyOf(i)))))
  m.snapshot()
  m.crash()
}

test('a change is read once and sent once to 1,000 watchers that began at different revisions', async () => {
  const { m, hub } = started()
  times(20, () => m.txn(put('config/a')))
  const readers = times(1_000, (i) => new EventReader(hub, filterOf(below('config')), 1 + (i % 22)))
  await m.settle()
  Object.assign(m.counts, { changes: 0, names: 0 })
  const revision = m.txn(put('config/a'))
  await m.settle()
  expect(m.counts).toEqual({ changes: 1, names: 1, queries: 0 })
  expect([...new Set(readers.map(({ batches }) => batches.at(-1)))]).toMatchObject([{ entries: [{ revision }] }])
})

test('watchers that resume together share a feed for each revision, in whatever order they arrive', async () => {
  const { m, hub } = started()
  times(20, () => m.txn(put('config/a')))
  const readers = times(300, (i) => new EventReader(hub, filterOf(below('config')), 19 + (i % 3)))
  await m.settle()
  expect(readers.map(({ parts }) => parts.length)).toEqual(times(300, (i) => 3 - (i % 3)))
  expect(m.counts.changes).toBe(3 + 2 + 1)
})

test.each(['grpc', 'json'] as const)('streams over %s share one encoded response', (protocol) => {
  const entries = [{ index: 5, revision: 5, bytes: 4, parts: [Uint8Array.of(90, 2, 8, 1)] }]
  const batch = { entries, isLarge: false, hasMore: false, next: 6 }
  const encode = (watchId: bigint) =>
    new Responses(
      protocol,
      (revision) => ({ revision }),
      async () => undefined,
    ).encode(batch, watchId, 5)
  expect(encode(0n)).toBe(encode(0n))
  expect(encode(1n)).not.toEqual(encode(0n))
})

test('300 watches of quiet keys resume after a restart without reading the busy blocks', async () => {
  const { m, hub } = started()
  writeHistory(m, (i) => `busy/${i}`)
  m.txn(...times(30, (i) => put(`quiet/${i}/a`)))
  const readers = times(300, (i) => new EventReader(hub, filterOf(below(`quiet/${i}`)), 2 + (i % 100)))
  await m.settle()
  expect(readers.filter((each) => sizeOf(each) > 0)).toHaveLength(30)
  expect(m.journal.blocks.length).toBeGreaterThan(50)
  expect(m.reads).toBeLessThanOrEqual(1)
})

test('50 watches of busy keys that resume at different revisions take fewer than four passes', async () => {
  const costOf = async (watches: number) => {
    const { m, hub } = started()
    writeHistory(m, (i) => `node/${i}/load`)
    const readers = times(watches, (i) => new EventReader(hub, filterOf(below(`node/${i}`)), 2 + i))
    await m.settle()
    expect(readers.map(({ parts }) => parts.length)).toEqual(times(watches, (i) => 100 - i))
    return { ...m.counts, reads: m.reads, messages: m.messages }
  }
  const [one, many] = [await costOf(1), await costOf(50)]
  expect(one.reads).toBeGreaterThan(50)
  expect(many.reads).toBeLessThan(4 * one.reads)
  // A lone watch looks up only its own changes, of the 5,000.
  expect(one.names).toBeLessThan(300)
  expect(many.names).toBeLessThan(4 * 5_000)
  // Each block has one or two changes for each watch.
  expect(many.messages).toBeLessThan(many.changes / 10)
})

test.each([
  ['fits into memory is sent once', 10_000_000, 1],
  ['does not fit into memory is measured once, and streamed', 500_000, 11],
])('a revision that %s to ten watchers', async (_, limit, passes) => {
  const { m, hub, memory } = started(limit)
  const revision = m.txn(...times(2_000, (i) => put(`jobs/${i}`, 2_000)))
  const readers = times(10, () => new EventReader(hub, filterOf(below('jobs'), { prevKv: true }), revision + 1))
  await m.settle()
  m.txn(deleteBelow('jobs'))
  let peak = 0
  while (await m.step()) peak = Math.max(peak, memory.bytes)
  expect(Math.min(...readers.map(sizeOf))).toBeGreaterThan(4_000_000)
  expect(m.counts.changes).toBe(passes * 2_000)
  expect(peak).toBeLessThan(Math.min(limit, 4_000_000) + 600_000)
})

test('a watcher that does not read holds no memory for long, and shares the feed again once it has caught up', async () => {
  const { m, hub, memory } = started()
  const [slow, fast] = times(2, () => new EventReader(hub, filterOf(below('a')), 1)) as [EventReader, EventReader]
  slow.pause(true)
  for (let i = 0; i < 60; i++) {
    m.txn(put('a/1', 100_000))
    await m.settle()
  }
  expect([fast.parts.length, memory.bytes]).toEqual([60, 0])
  slow.pause(false)
  await m.settle()
  expect([slow.parts.length, m.watches.size]).toEqual([60, 1])
})

/** Lets readers take turns at listing prefixes of four keys in pages of one. Returns how often one was told to wait. */
function listTogether(m: WatchedMachine, prefixes: readonly string[], revision: number): number {
  const readers = new Map(prefixes.map((prefix) => [prefix, 0]))
  let pauses = 0
  for (let turn = 0; readers.size > 0; turn++) {
    expect(turn).toBeLessThan(1_000)
    // An entry lets 10 ms pass.
    times(pauses > 0 ? 50 : 0, () => m.txn())
    for (const [prefix, done] of readers) {
      const range = { ...below(prefix), key: bytes(`${prefix}/${done}`), revision, limit: 1 }
      const { status, body } = etcd.decodeEtcdReply(
        m.readOnce(etcd.encodeEtcdRequest({ kind: etcd.QUERY_ETCD_PAGE, range })),
      )
      if (status === etcd.EtcdStatus.INDEXING) pauses += body.end - body.at
      else if (etcd.readStepResult(body, etcd.RESULT_RANGE).kvs[0]!.version !== 1) throw new Error('a later version')
      else if (done === 3) readers.delete(prefix)
      else readers.set(prefix, done + 1)
    }
  }
  return pauses
}

function withLists(count: number) {
  const m = new WatchedMachine()
  const prefixes = times(count, (i) => `list/${i}`)
  for (const prefix of prefixes) m.txn(...times(4, (i) => put(`${prefix}/${i}`)))
  // A large record ends the block.
  return { m, prefixes, revision: m.txn(put('other', 8_000)) }
}

test('24 paged lists of quiet prefixes at an old revision read nothing from the disk', () => {
  const { m, prefixes, revision } = withLists(24)
  writeHistory(m, (i) => `busy/${i}`)
  expect([listTogether(m, prefixes, revision), m.reads]).toEqual([0, 0])
})

test('a paged list of a busy prefix costs no more beside 49 others than alone', () => {
  const costOf = (readers: number): number => {
    const { m, prefixes, revision } = withLists(50)
    writeHistory(m, (i) => `list/${i}/0`)
    const before = workDone()
    listTogether(m, prefixes.slice(0, readers), revision)
    return (workDone() - before) / readers
  }
  expect(costOf(50)).toBeLessThan(1.1 * costOf(1))
})

test('readers of the past that find no place for their search are told to pause, and finish later', () => {
  const { m, prefixes, revision } = withLists(530)
  // A search must read every block that adds keys.
  times(12, (i) => m.txn(...prefixes.map((prefix) => put(`${prefix}/${i === 0 ? 0 : `new${i}`}`))))
  expect(listTogether(m, prefixes, revision)).toBeGreaterThan(0)
})

test('waiting readers get a place in their order of arrival, and one that has left loses its turn', () => {
  const searches = new KeptSearches<number>(1)
  const ask = (readers: number[], now: number): number[] =>
    readers.filter((reader) => {
      const search = searches.take(
        now,
        reader,
        (each) => each === reader,
        () => reader,
      )
      if (search !== undefined) searches.keep(search, now, false)
      return search !== undefined
    })
  // Each gets a first query, which may be all that it needs.
  expect(ask([1, 2, 3, 4], 0)).toEqual([1, 2, 3, 4])
  searches.forget(1)
  expect(ask([4, 3, 2], 0)).toEqual([2])
  searches.forget(2)
  expect([ask([4], 2_000), ask([4], 4_000)]).toEqual([[], [4]])
})

test('a list and a watch of a quiet prefix among busy neighbours read few of the blocks', async () => {
  const { m, revision } = withLists(2)
  times(100, () => m.txn(...times(50, (i) => put(`list/${10 + i}/0`)), put('list/1')))
  listTogether(m, ['list/1'], revision)
  const reader = new EventReader(new etcd.EventHub(m, new etcd.FeedMemory()), filterOf(below('list/1')), 1)
  await m.settle()
  expect(reader.parts).toHaveLength(1)
  expect(m.reads).toBeLessThan(m.journal.blocks.length / 10)
})

test('the pages of an unchanged range cost hardly more at an old revision than at the current one', () => {
  const m = new WatchedMachine()
  const old = m.txn(...times(1_000, (i) => put(`a/${1_000 + i}`)), put('b', 8_000))
  const costAt = (revision: number): number => {
    const before = workDone()
    for (let first = 1_000; first < 2_000; first += 100) {
      const success = [{ requestRange: { ...below('a'), key: bytes(`a/${first}`), limit: 100, revision } }]
      m.readOnce(etcd.encodeEtcdRequest({ kind: etcd.QUERY_ETCD_TXN, txn: { compare: [], success, failure: [] } }))
    }
    return workDone() - before
  }
  const current = m.txn(put('b'))
  expect(costAt(old)).toBeLessThan(1.05 * costAt(current))
})

test('a watched delete of 2,000 keys looks up its watchers once for each run of neighbours', async () => {
  const { m, hub } = started()
  const revision = m.txn(...times(2_000, (i) => put(`jobs/${i}`)))
  const reader = new EventReader(hub, filterOf(below('jobs')), revision + 1)
  await m.settle()
  m.txn(deleteBelow('jobs'))
  await m.settle()
  expect([reader.batches.length, m.counts.changes]).toEqual([1, 2_000])
  expect(m.counts.names).toBeLessThan(50)
})

test('a gateway resumes more ranges than one client may watch, each at its own revision, in few steps', async () => {
  const m = new WatchedMachine(40_000_000)
  const hub = new etcd.EventHub(m, new etcd.FeedMemory())
  const readers = times(MAX_WATCHES_PER_CONNECTION + 1, (i) => m.txn(put(`node/${i}/a`))).map(
    (revision, i) => new EventReader(hub, filterOf(below(`node/${i}`)), revision),
  )
  let steps = 0
  while (await m.step()) steps++
  expect(readers.every(({ parts }) => parts.length === 1)).toBe(true)
  expect(steps).toBeLessThan(80)
  // The doctor would take the gateway for a client that leaks watches.
  expect(m.watches.mostOfOne).toBe(0)
})

/** Reads a page of `a/` as a client's Range does, and checks its count. The keys are a/100000 and the following ones. */
function readCountedPage(m: WatchedMachine, revision: number, first: number, keys: number): void {
  const range = { ...below('a'), key: bytes(`a/${100_000 + first}`), revision, limit: 1, countOnly: true }
  for (;;) {
    const query = etcd.encodeEtcdRequest({ kind: etcd.QUERY_ETCD_PAGE, range })
    const { status, body } = etcd.decodeEtcdReply(m.readOnce(query))
    if (status !== etcd.EtcdStatus.INDEXING)
      return expect(etcd.readStepResult(body, etcd.RESULT_RANGE).count).toBe(keys - first)
  }
}

test.each([
  ['has come from the first key', 0],
  ['has begun in the middle', 20_000],
])('two readers of one range at one revision search the history once each, if the leading one %s', (_, begin) => {
  const m = new WatchedMachine()
  times(40, (t) => m.txn(...times(1_000, (i) => put(`a/${100_000 + 1_000 * t + i}`))))
  const revision = m.log.length
  // A search must read every block that adds keys.
  times(100, (t) => m.txn(put(`a/new${t}`), ...times(50, (i) => put(`a/${100_000 + 800 * i}`))))
  const read = (first: number): void => readCountedPage(m, revision, first, 40_000)
  for (let first = begin; first <= 20_000; first += 500) read(first)
  const once = m.reads
  for (let page = 0; page < 15; page++) [500 * page, 20_500 + 1_000 * page, 21_000 + 1_000 * page].forEach(read)
  expect(once).toBeGreaterThan(50)
  expect(m.reads).toBeLessThan(2.1 * once)
})

test('a list of the past that has ended leaves its place to the next one', () => {
  const { m, prefixes, revision } = withLists(600)
  times(3, () => m.txn(...prefixes.map((prefix) => put(`${prefix}/0`))))
  m.snapshot()
  m.crash()
  expect(prefixes.reduce((pauses, prefix) => pauses + listTogether(m, [prefix], revision), 0)).toBe(0)
})
