// Ranges that are too large for one query: the gateway and the state machine together, against a plain JavaScript model.
import { CoppiceError } from '@coppice/protocol'
import * as etcd from '@coppice/vkv/etcd'
import { workDone } from '@coppice/vkv/internal'
import { describe, expect, onTestFinished, test } from 'vitest'
import { CompactedRevision } from '../../../packages/etcd-api/src/errors.ts'
import type { Read } from '../../../packages/etcd-api/src/store/pages.ts'
import { readRange } from '../../../packages/etcd-api/src/store/read-range.ts'
import { runTxn } from '../../../packages/etcd-api/src/store/run-txn.ts'
import { checked, type Store } from '../../../packages/etcd-api/src/store/store.ts'
import { SLICE } from '../../../packages/replica/src/core/tuning.ts'
import { bytes, DrivenMachine } from '../../vkv/support/machine-help.ts'

const { SortTarget, SORT_DESCEND } = etcd
const KEYS = 9_000
const PAGE_KEYS = 700
const ALL = etcd.plainRange(bytes('k'), bytes('l'))
const KEYS_BY_VALUE = { sortTarget: SortTarget.VALUE, keysOnly: true }
const text = (value: Uint8Array): string => Buffer.from(value).toString()
const txnOf = (success: etcd.RequestOp[]): etcd.TxnRequest => ({ compare: [], success, failure: [] })

interface Row {
  readonly key: string
  readonly value: string
  readonly createRevision: number
  readonly modRevision: number
  readonly version: number
}

/** A state machine, and the keys that it should have. */
class Subject {
  readonly driven = new DrivenMachine([])
  readonly #rows = new Map<string, Row>()

  /** A value of undefined deletes its key. */
  write(changes: [string, string | undefined][]): void {
    const put = { lease: 0n, prevKv: false, ignoreValue: false, ignoreLease: false }
    for (let at = 0; at < changes.length; at += 500) {
      const batch = changes.slice(at, at + 500)
      const steps = batch.map(([key, value]) =>
        value === undefined
          ? { requestDeleteRange: { ...etcd.plainRange(bytes(key)), prevKv: false } }
          : { requestPut: { ...put, key: bytes(key), value: Buffer.from(value) } },
      )
      this.driven.apply(etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_TXN, floor: 0, txn: txnOf(steps) }))
      const modRevision = this.driven.index
      for (const [key, value] of batch) {
        const { createRevision = modRevision, version = 0 } = this.#rows.get(key) ?? {}
        if (value === undefined) this.#rows.delete(key)
        else this.#rows.set(key, { key, value, createRevision, modRevision, version: version + 1 })
      }
    }
  }

  snapshot() {
    return { revision: this.driven.index, rows: [...this.#rows.values()].sort((a, b) => order(a.key, b.key)) }
  }

  /** Its pages have at most PAGE_KEYS keys, as if the values were large. */
  store(): Store {
    const read = async (request: etcd.EtcdRequest): Promise<etcd.EtcdReply> => {
      let query = request
      if (request.kind === etcd.QUERY_ETCD_PAGE) {
        const { range } = request
        const limit = Math.min(range.limit || Infinity, PAGE_KEYS)
        query = { ...request, range: { ...range, limit } }
      }
      const reply = etcd.decodeEtcdReply(this.driven.read(etcd.encodeEtcdRequest(query)).reply)
      return reply.status === etcd.EtcdStatus.INDEXING ? read(request) : checked(reply)
    }
    return { read, readList: read } as unknown as Store
  }
}

const order = <T>(a: T, b: T): number => Number(a > b) - Number(a < b)
const lineOf = ({ key, value, createRevision, modRevision, version }: Row) =>
  [key, value, createRevision, modRevision, version].join(' ')

function expected(rows: readonly Row[], range: etcd.RangeRequest) {
  const field = (['key', 'version', 'createRevision', 'modRevision', 'value'] as const)[range.sortTarget]!
  const sign = range.sortOrder === SORT_DESCEND ? -1 : 1
  const inside = rows.filter(({ key }) => key >= text(range.key) && key < text(range.rangeEnd))
  const selected = range.countOnly ? [] : inside.filter(({ modRevision }) => modRevision >= range.minModRevision)
  const kept = selected.sort((a, b) => sign * order(a[field], b[field])).slice(0, range.limit || Infinity)
  const lines = kept.map((row) => lineOf(range.keysOnly ? { ...row, value: '' } : row))
  return { lines: lines.join('\n'), more: kept.length < selected.length, count: inside.length }
}

async function actual(store: Store, range: etcd.RangeRequest, producedBytes = Infinity) {
  const { kvs, more, count } = await readRange(store.read, range, {
    produce: () => producedBytes,
    hold: () => undefined,
  })
  const lines: string[] = []
  for await (const page of 'pages' in kvs ? kvs.pages() : [kvs])
    for (const kv of page) lines.push(lineOf({ ...kv, key: text(kv.key), value: text(kv.value) }))
  return { lines: lines.join('\n'), more, count }
}

const subject = new Subject()
const numbered = (count: number) => Array.from({ length: count }, (_, i) => i)
subject.write(numbered(KEYS).map((i) => [`k${(i * 7) % KEYS}`, String(i % 97)]))
const longAgo = subject.snapshot()
subject.write(numbered(KEYS).map((i) => [`k${i}${i % 3 === 0 ? '+' : ''}`, i % 3 === 1 ? undefined : String(i % 89)]))
const lately = subject.snapshot()
subject.write([
  ['k5', 'a'],
  ['k2', undefined],
  ['k1', 'b'],
  ['k99+', 'c'],
  ['other', 'd'],
])
subject.write([
  ['k5', 'e'],
  ['k1', undefined],
])
const now = subject.snapshot()
const huge = new Subject()
huge.write(numbered(60_000).map((i) => [`k${(i * 7_919) % 60_000}`, 'v']))

const FORMS: Record<string, Partial<etcd.RangeRequest>> = {
  'a list': {},
  'a count': { countOnly: true },
  'a list with a small limit': { limit: 500, key: bytes('k1') },
  'a list whose limit is the end of a page': { limit: 3 * PAGE_KEYS },
  'a filter that skips whole pages': { minModRevision: lately.revision, limit: 7 },
  'the last keys by creation': { sortTarget: SortTarget.CREATE, sortOrder: SORT_DESCEND, limit: 3 },
  'many keys sorted by value': { sortTarget: SortTarget.VALUE, keysOnly: true, limit: 7_000 },
}

test.each(Object.entries(FORMS))('%s is exact at every revision', async (_, form) => {
  for (const { revision, rows } of [longAgo, lately, now]) {
    const range = { ...ALL, ...form, revision }
    for (const producedBytes of [0, Infinity])
      expect(await actual(subject.store(), range, producedBytes)).toEqual(expected(rows, range))
  }
})

test('no query of a sorted, filtered or whole list does more work than three slices', async () => {
  const { read } = huge.store()
  let most = 0
  const counted = (request: etcd.EtcdRequest) => {
    const before = workDone()
    const reply = read(request)
    most = Math.max(most, workDone() - before)
    return reply
  }
  const newest = { sortTarget: SortTarget.MOD, sortOrder: SORT_DESCEND, limit: 1 }
  for (const form of [newest, { minModRevision: 1e9 }, { keysOnly: true }, KEYS_BY_VALUE]) {
    const store = { read: counted, readList: counted } as unknown as Store
    const { largeResults } = await runTxn(store, txnOf([{ requestRange: { ...ALL, ...form } }]))
    expect([...largeResults.values()]).toMatchObject([{ count: 60_000 }])
  }
  expect(most).toBeLessThan(3 * SLICE.work)
})

test('a page of a recent revision is found among the later changes, without a scan of the history', async () => {
  const before = workDone()
  await actual(subject.store(), { ...ALL, limit: 500, revision: lately.revision })
  // The history has twice as many records as there are keys, and visiting one is a unit of work.
  expect(workDone() - before).toBeLessThan(2 * KEYS)
})

test('a range with more changed values than a search holds is exact, also if a filter leaves pages empty', async () => {
  const large = new Subject()
  const fill = (digit: string) => numbered(9).forEach((i) => large.write([[`k${i}`, digit.repeat(4 * 1024 * 1024)]]))
  fill('1')
  const { revision, rows } = large.snapshot()
  fill('2')
  for (const minModRevision of [0, revision]) {
    const range = { ...ALL, revision, keysOnly: true, minModRevision }
    expect(await actual(large.store(), range)).toEqual(expected(rows, range))
  }
})

test('the sorted results of all calls share 256 MiB until their calls end', async () => {
  const large = new Subject()
  for (const i of numbered(10)) large.write([[`k${i}`, 'x'.repeat(10 * 1024 * 1024)]])
  const ends: (() => void)[] = []
  onTestFinished(() => ends.forEach((end) => end()))
  const caller = { isCanceled: false, atEnd: (end: () => void) => void ends.push(end) }
  const sort = (store: Store) => runTxn(store, txnOf([{ requestRange: { ...ALL, sortOrder: SORT_DESCEND } }]), caller)
  await sort(large.store())
  await sort(large.store())
  await expect(sort(large.store())).rejects.toThrow('sorting this and the other responses of the replica would take')
  ends[0]!()
  await sort(large.store())
})

describe('keys that are sorted by their values', () => {
  const withValues = (count: number, valueOf: (i: number) => string) => {
    const large = new Subject()
    large.write(numbered(count).map((i) => [`k${i}`, valueOf(i)]))
    return large
  }

  test.each<[string, (i: number) => string]>([
    ['differ at their start, or not at all', (i) => String(i % 7).padEnd(100_000)],
    ['differ only at their end', (i) => String(i % 7).padStart(100_000)],
    ['begin with each other', (i) => 'x'.repeat(2 ** 16 - 3 + ((i * 5) % 7))],
    ['are equal, except for the last', (i) => (i === 9 ? 'a' : 'b').padStart(100_000)],
  ])('are exact if long values %s', async (_, valueOf) => {
    const large = withValues(64, valueOf)
    const { revision, rows } = large.snapshot()
    for (const form of [{}, { limit: 50 }, { limit: 50, sortOrder: SORT_DESCEND }, { limit: 2 }]) {
      const range = { ...ALL, ...KEYS_BY_VALUE, ...form, revision }
      expect(await actual(large.store(), range)).toEqual(expected(rows, range))
    }
  })

  test('take less memory than the values', async () => {
    const large = withValues(300, (i) => String(i % 50).padEnd(100_000))
    let [held, most] = [0, 0]
    const hold = (bytes: number) => void (most = Math.max(most, (held += bytes)))
    const range = { ...ALL, ...KEYS_BY_VALUE, revision: large.driven.index }
    await readRange(large.store().read, range, { produce: () => Infinity, hold })
    expect(most).toBeLessThan(20_000_000)
  })

  test('are sorted by the replica if other sorts have taken the memory', async () => {
    const large = new Subject()
    for (const i of numbered(17)) large.write([[`k${i}`, 'x'.repeat(15 * 1024 * 1024)]])
    const caller = { isCanceled: false, atEnd: (end: () => void) => onTestFinished(end) }
    await runTxn(large.store(), txnOf([{ requestRange: { ...ALL, sortOrder: SORT_DESCEND } }]), caller)
    const { result } = await runTxn(huge.store(), txnOf([{ requestRange: { ...ALL, ...KEYS_BY_VALUE } }]))
    expect((result.results[0] as etcd.StepResult).kvs).toHaveLength(60_000)
  })
})

test('a large read of the present begins again when its revision leaves the history, but not for ever', async () => {
  const subject = new Subject()
  subject.write(Array.from({ length: 10 }, (_, n) => [`k${n}`, 'v'.repeat(500_000)]))
  const { read } = subject.store()
  const readDespite = (losses: number) => {
    const losing = (request: etcd.EtcdRequest) =>
      request.kind === etcd.QUERY_ETCD_PAGE && losses-- > 0 ? Promise.reject(new CompactedRevision(1)) : read(request)
    return runTxn({ read: losing, readList: losing } as unknown as Store, txnOf([{ requestRange: ALL }]))
  }
  expect([...(await readDespite(2)).largeResults.values()]).toMatchObject([{ count: 10 }])
  await expect(readDespite(3)).rejects.toThrow(CompactedRevision)
})

describe('a comparison over a large range', () => {
  const { EQUAL, GREATER, LESS } = etcd.CompareResult
  const { MOD, VALUE, VERSION } = etcd.CompareTarget
  const compareOf = (target: number, result: number, fields: Partial<etcd.Compare> = {}): etcd.Compare => {
    const operands = { value: bytes('v'), version: 1, createRevision: 0, modRevision: 0, lease: 0n }
    return { key: ALL.key, rangeEnd: ALL.rangeEnd, target, result, ...operands, ...fields }
  }
  const LAST = 'k999'
  const get = { requestRange: etcd.plainRange(bytes(LAST)) }
  const getIf = (...compare: etcd.Compare[]) => ({ compare, success: [get], failure: [get, get] })
  const storeOf = (read: Read) => ({ read, readList: read }) as unknown as Store
  const large = new Subject()
  large.write(numbered(KEYS).map((i) => [`k${i}`, 'v']))

  test.each([
    ['v', 'w'],
    ['w', 'v'],
    ['w', undefined],
    [undefined, 'w'],
  ])('has the result of one query, although a value changes from %s to %s meanwhile', async (before, after) => {
    const { read } = large.store()
    const none = { key: bytes('x'), rangeEnd: bytes('y'), version: 0 }
    const always = compareOf(MOD, GREATER)
    for (const txnNow of [
      () => getIf(compareOf(VALUE, EQUAL)),
      () => getIf(compareOf(VALUE, LESS, { value: bytes('w') })),
      () => getIf(compareOf(VERSION, EQUAL)),
      () => getIf(compareOf(MOD, LESS, { modRevision: large.driven.index + 1 }), compareOf(VERSION, EQUAL, none)),
      () => getIf(compareOf(VALUE, EQUAL, none), always),
      () => txnOf([get, { requestTxn: getIf(always, compareOf(VALUE, EQUAL, get.requestRange)) }]),
    ]) {
      large.write([[LAST, before]])
      const txn = txnNow()
      const { revision, body } = await read({ kind: etcd.QUERY_ETCD_TXN, txn })
      const result = etcd.readTxnResult(body)
      const store = storeOf((request) => read(request).finally(() => large.write([[LAST, after]])))
      expect(await runTxn(store, txn)).toEqual({ revision, result, largeResults: new Map() })
    }
  })

  test('visits few keys if it fails at the first', async () => {
    const before = workDone()
    const { result } = await runTxn(large.store(), getIf(compareOf(VERSION, EQUAL, { version: 0 })))
    expect(result.succeeded).toBe(false)
    expect(workDone() - before).toBeLessThan(KEYS / 8)
  })

  test('runs as one query if a page is refused', async () => {
    const { read } = large.store()
    const refusal = new CoppiceError('invalid etcd request', { code: 'INVALID_ARGUMENT', outcome: 'not-applied' })
    const store = storeOf((request) => ('compare' in request ? Promise.reject(refusal) : read(request)))
    expect(await runTxn(store, getIf(compareOf(MOD, GREATER)))).toMatchObject({ result: { succeeded: true } })
  })

  test('needs no history', async () => {
    const { read } = large.store()
    const store = storeOf((request) =>
      request.kind === etcd.QUERY_ETCD_PAGE ? Promise.reject(new CompactedRevision(1)) : read(request),
    )
    expect(await runTxn(store, getIf(compareOf(MOD, GREATER)))).toMatchObject({ result: { succeeded: true } })
  })

  test('does the work of at most three slices in one query', async () => {
    const { driven } = huge
    let most = 0
    const store = storeOf(async (request) => {
      const before = workDone()
      const { reply } = driven.read(etcd.encodeEtcdRequest(request))
      most = Math.max(most, workDone() - before)
      return checked(etcd.decodeEtcdReply(reply))
    })
    const txn = getIf(compareOf(MOD, GREATER), compareOf(VALUE, EQUAL))
    expect(await runTxn(store, txn)).toMatchObject({ result: { succeeded: true } })
    expect(most).toBeLessThan(3 * SLICE.work)
  })
})

describe('a lost value in a large range', () => {
  const small = new Subject()
  small.write(numbered(3_000).map((i) => [`k${i}`, i === 8 ? 'lost value' : 'v']))
  const { revision, rows } = small.snapshot()
  const read: Store['read'] = async (request) => {
    const reply = await small.store().read(request)
    if (text(reply.body.buffer).includes('lost value'))
      throw new CoppiceError('k8 is lost', { code: 'INVALID_ARGUMENT', outcome: 'not-applied' })
    return reply
  }
  const write = async (request: etcd.EtcdRequest) =>
    checked(etcd.decodeEtcdReply(small.driven.apply(etcd.encodeEtcdRequest(request))))
  const store = { read, readList: read, write, status: async () => ({ oldest: 0 }) } as unknown as Store

  test('fails only the sorted lists that would return it', async () => {
    const newest = { ...ALL, revision, sortTarget: SortTarget.MOD, sortOrder: SORT_DESCEND, limit: 2_500 }
    expect(await actual(store, newest)).toEqual(expected(rows, newest))
    await expect(actual(store, { ...newest, limit: 2_999 })).rejects.toThrow(/^k8 is lost/)
  })

  test('does not hide that a transaction was applied', async () => {
    const remove = { requestDeleteRange: { ...etcd.plainRange(bytes('k1')), prevKv: false } }
    const txn = txnOf([remove, { requestRange: { ...ALL, revision: revision - 1 } }])
    await expect(runTxn(store, txn)).rejects.toThrow('the transaction was applied, but k8 is lost')
  })
})
