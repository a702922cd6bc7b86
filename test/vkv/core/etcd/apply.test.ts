// The etcd operations of the state machine, in the cases that a comparison with a real etcd cannot reach:
// old data, snapshots, a bounded history, native writes and tokens.
import { decodeWriteReply, encodeDelete, encodePut } from '@coppice/vkv/core'
import * as etcd from '@coppice/vkv/etcd'
import {
  decodeOpenReply,
  decodePastStatus,
  encodeOpenSession,
  encodePastOfKey,
  QUERY_GET_AT,
} from '@coppice/vkv/internal'
import { expect, test } from 'vitest'
import { bytes, DrivenMachine, text } from '../../support/machine-help.ts'

const { EtcdStatus } = etcd
const NONE = new Uint8Array(0)
const ALL = etcd.plainRange(bytes('\0'), bytes('\0'))

const put = (key: string, value = '', more: Partial<etcd.PutRequest> = {}): etcd.RequestOp => ({
  requestPut: {
    key: bytes(key),
    value: bytes(value),
    lease: 0n,
    prevKv: false,
    ignoreValue: false,
    ignoreLease: false,
    ...more,
  },
})
const txnOf = (...success: etcd.RequestOp[]): etcd.TxnRequest => ({ compare: [], success, failure: [] })
const operation = (...steps: etcd.RequestOp[]): etcd.EtcdRequest => ({
  kind: etcd.OP_ETCD_TXN,
  floor: 0,
  txn: txnOf(...steps),
})
const apply = (driven: DrivenMachine, request: etcd.EtcdRequest) =>
  etcd.decodeEtcdReply(driven.apply(etcd.encodeEtcdRequest(request)))

function read(driven: DrivenMachine, request: etcd.EtcdRequest): etcd.EtcdReply {
  for (;;) {
    const reply = etcd.decodeEtcdReply(driven.read(etcd.encodeEtcdRequest(request)).reply)
    if (reply.status !== EtcdStatus.INDEXING) return reply
  }
}

const shown = ({ key, value, createRevision, modRevision, version, lease }: etcd.KeyValue) =>
  `${text(key)}=${text(value)} ${createRevision} ${modRevision} v${version} l${lease}`

function keysOf(driven: DrivenMachine, revision = 0, range = ALL): string[] {
  const reply = read(driven, { kind: etcd.QUERY_ETCD_TXN, txn: txnOf({ requestRange: { ...range, revision } }) })
  expect(reply.status).toBe(EtcdStatus.OK)
  const { kvs, count } = etcd.readTxnResult(reply.body).results[0] as etcd.StepResult
  expect(count).toBe(kvs.length)
  return kvs.map(shown)
}

/** Undefined: the history does not reach back that far. */
function eventsOf(driven: DrivenMachine, start: number): string[] | undefined {
  const all: string[] = []
  for (let from = start, skip = 0; ;) {
    const events = { ...ALL, from, skip, to: 0, prevKv: true, noPut: false, noDelete: false }
    const { status, revision, body } = read(driven, { kind: etcd.QUERY_ETCD_EVENTS, events })
    if (status === EtcdStatus.COMPACTED) return undefined
    const page = etcd.readEventsPage(body)
    for (const { type, kv, prevKv } of page.events)
      all.push(`${type === 0 ? 'put' : 'delete'} ${shown(kv)}${prevKv === undefined ? '' : ` was ${shown(prevKv)}`}`)
    ;({ next: from, skip } = page)
    if (from > revision) return all
  }
}

/** Writes a key and its side key in one entry, as the gateway of vkv/6 did. */
function legacyPut(driven: DrivenMachine, key: string, value: string, record: object, session?: number): void {
  driven.apply(encodePut(bytes(key), bytes(value), {}, { session }))
  driven.index--
  driven.apply(encodePut(bytes(`\0etcd/key/${key}`), bytes(JSON.stringify(record)), {}, { session }))
}

test('if one transaction deletes and puts a key, only the event of the delete has the previous value', () => {
  const driven = new DrivenMachine([])
  const created = apply(driven, operation(put('k', 'old'))).revision
  const { revision } = apply(driven, operation({ requestDeleteRange: { ...ALL, prevKv: false } }, put('k', 'new')))
  expect(eventsOf(driven, revision)).toEqual([
    `delete k= 0 ${revision} v0 l0 was k=old ${created} ${created} v1 l0`,
    `put k=new ${revision} ${revision} v1 l0`,
  ])
})

test('the side keys of an earlier release read the same before, during and after their migration', () => {
  const driven = new DrivenMachine()
  const generated = decodeOpenReply(driven.apply(encodeOpenSession(60_000, bytes('etcd lease'))))!
  const generatedId = (1n << 62n) | (BigInt(generated) << 16n) | 60n
  const chosen = decodeOpenReply(driven.apply(encodeOpenSession(5_000, bytes('etcd lease 42'))))!
  driven.apply(encodePut(bytes('\0etcd/lease/42'), bytes('1'), {}, { session: chosen }))
  legacyPut(driven, 'a', '1', { version: 1 })
  legacyPut(driven, 'a', '2', { create: 4, version: 2, lease: String(generatedId) }, generated)
  legacyPut(driven, 'b', '1', { version: 1, lease: '42', session: chosen }, chosen)
  legacyPut(driven, 'c', '1', { create: 2, version: 9 })
  driven.apply(encodePut(bytes('c'), bytes('native')))
  driven.apply(encodePut(bytes('\0etcd/compacted'), bytes('3')))
  for (let i = 0; i < 4_500; i++) legacyPut(driven, `many/${i}`, '', { create: 1, version: 2 })
  const view = (of: DrivenMachine) => ({
    now: keysOf(of),
    then: keysOf(of, 4),
    events: eventsOf(of, 4),
    leases: etcd.readLeaseIds(read(of, { kind: etcd.QUERY_ETCD_LEASES }).body),
    compacted: etcd.readStoreStatus(read(of, { kind: etcd.QUERY_ETCD_STATUS, asWriter: false }).body).compacted,
  })
  const before = view(driven)
  expect(before).toMatchObject({ then: ['a=1 4 4 v1 l0'], leases: [generatedId, 42n], compacted: 3 })
  expect(before.now.slice(0, 4)).toEqual([
    `a=2 4 5 v2 l${generatedId}`,
    'b=1 6 6 v1 l42',
    'c=native 8 8 v1 l0',
    'many/0= 1 10 v2 l0',
  ])
  expect(before.events![1]).toBe(`put a=2 4 5 v2 l${generatedId} was a=1 4 4 v1 l0`)

  driven.machine.use('vkv/7')
  apply(driven, { kind: etcd.OP_ETCD_ENABLE })
  driven.tick()
  expect(driven.machine.keys.count).toBeGreaterThan(before.now.length)
  const loaded = driven.reloaded()
  for (const each of [driven, loaded]) {
    expect(view(each)).toEqual(before)
    each.passTo(100)
    expect(each.machine.keys.count).toBe(before.now.length)
    expect(view(each)).toEqual(before)
    each.passTo(6_000)
    expect(keysOf(each).slice(0, 2)).toEqual([before.now[0], before.now[2]])
    expect(etcd.readLeaseIds(read(each, { kind: etcd.QUERY_ETCD_LEASES }).body)).toEqual([generatedId])
  }
  expect(loaded.machine.hash()).toBe(driven.machine.hash())
})

test('native writes count as versions once the etcd state is enabled, and cost no memory before', () => {
  const [plain, older] = [new DrivenMachine([]), new DrivenMachine()]
  for (const each of [plain, older])
    for (let i = 0; i < 100; i++) each.apply(encodePut(bytes(`k${i % 10}`), bytes('v')))
  expect(plain.machine.size).toEqual(older.machine.size)

  const driven = new DrivenMachine([])
  apply(driven, operation(put('a', '1')))
  driven.apply(encodePut(bytes('a'), bytes('2')))
  driven.apply(encodePut(bytes('a'), bytes('3'), {}, { ttlMs: 10 }))
  expect(keysOf(driven)).toEqual(['a=3 1 3 v3 l0'])
  driven.passTo(20)
  driven.apply(encodePut(bytes('a'), bytes('4')))
  driven.apply(encodeDelete(bytes('a')))
  expect(eventsOf(driven, 3)).toEqual([
    'put a=3 1 3 v3 l0 was a=2 1 2 v2 l0',
    'delete a= 0 4 v0 l0 was a=3 1 3 v3 l0',
    'put a=4 5 5 v1 l0',
    'delete a= 0 6 v0 l0 was a=4 5 5 v1 l0',
  ])
  expect(read(driven.reloaded(), { kind: etcd.QUERY_ETCD_LEASES }).revision).toBe(6)
})

test('the history is exact within its budget, and compacted beyond it', () => {
  const driven = new DrivenMachine([], 16 * 1024)
  const snapshots = new Map<number, string[]>()
  for (let i = 0; i < 1_200; i++) {
    const key = `k${(i * 7) % 23}/${Math.floor(i / 200)}`
    const deletion = { requestDeleteRange: { key: bytes('k'), rangeEnd: bytes('k2'), prevKv: false } }
    const { revision } = apply(driven, operation(i % 41 === 40 ? deletion : put(key, String(i))))
    if (i % 13 === 0) snapshots.set(revision, keysOf(driven))
    if (i % 100 !== 99) continue
    const { oldest } = etcd.readStoreStatus(read(driven, { kind: etcd.QUERY_ETCD_STATUS, asWriter: false }).body)
    for (const [at, keys] of snapshots) if (at >= oldest) expect(keysOf(driven, at)).toEqual(keys)
    expect(eventsOf(driven, oldest + 1)).toBeDefined()
    if (i < 600) continue
    expect(eventsOf(driven, oldest)).toBeUndefined()
    const tooOld = txnOf({ requestRange: { ...ALL, revision: oldest - 1 } })
    expect(read(driven, { kind: etcd.QUERY_ETCD_TXN, txn: tooOld }).status).toBe(EtcdStatus.COMPACTED)
  }
})

test('reads of the past of many keys in turn all finish', () => {
  const driven = new DrivenMachine()
  const versions = Array.from({ length: 600 }, (_, i) => {
    const reply = decodeWriteReply(driven.apply(encodePut(bytes(`k${i % 100}`), new Uint8Array(8_192))))
    return reply.kind === 'ok' ? reply.version : 0
  })
  const queries = versions.slice(0, 100).map((at, i) => encodePastOfKey(QUERY_GET_AT, bytes(`k${i}`), at))
  expect(queries.map((query) => decodePastStatus(driven.read(query).reply).kind)).toEqual(queries.map(() => 'ok'))
})

test('a lease with many keys ends at one revision, whose events span several pages', () => {
  const driven = new DrivenMachine([], 0)
  apply(driven, { kind: etcd.OP_ETCD_GRANT, id: -7n, ttlSeconds: 2 })
  for (let i = 0; i < 10; i++)
    apply(driven, operation(...Array.from({ length: 1_000 }, (_, j) => put(`k${i}${j}`, 'v', { lease: -7n }))))
  driven.passTo(2_010)
  const events = eventsOf(driven.reloaded(undefined, 0), driven.index)!
  expect(new Set(events).size).toBe(10_000)
  expect(events[0]).toBe(`delete k00= 0 ${driven.index} v0 l0 was k00=v 2 2 v1 l-7`)
  expect(apply(driven, operation(put('a', '', { lease: -7n }))).status).toBe(EtcdStatus.LEASE_NOT_FOUND)
})

test('a transaction that fails in its last step writes nothing', () => {
  const driven = new DrivenMachine([])
  apply(driven, operation(put('a', '1')))
  const hash = driven.machine.hash()
  const deletion = { requestDeleteRange: { ...ALL, prevKv: false } }
  expect(apply(driven, operation(put('b'), deletion, put('a', '', { ignoreValue: true }))).status).toBe(
    EtcdStatus.KEY_NOT_FOUND,
  )
  expect(driven.machine.hash()).toBe(hash)
})

test('an import keeps the fields of its keys, and continues above the revision of its source', () => {
  const driven = new DrivenMachine([])
  apply(driven, { kind: etcd.OP_ETCD_BEGIN_IMPORT, revision: 1_000 })
  const imported = { createRevision: 5, modRevision: 900, version: 17 }
  apply(driven, operation(put('a', '1', { imported }), put('b', '1', { imported })))
  apply(driven, operation(put('b', '2')))
  expect(keysOf(driven.reloaded())).toEqual(['a=1 5 900 v17 l0', 'b=2 5 1003 v18 l0'])
  expect(eventsOf(driven, 1_003)).toEqual(['put b=2 5 1003 v18 l0 was b=1 5 900 v17 l0'])
  expect(apply(driven, { kind: etcd.OP_ETCD_BEGIN_IMPORT, revision: 5_000 }).status).toBe(EtcdStatus.NOT_EMPTY)
})

test('a request with a changed or missing byte is rejected or applied, and never throws', () => {
  const driven = new DrivenMachine([])
  const compare = {
    ...ALL,
    result: 1,
    target: 2,
    value: NONE,
    version: 0,
    createRevision: 0,
    modRevision: 0,
    lease: 0n,
  }
  const inner = {
    ...txnOf(put('b', '', { lease: 1n }), { requestRange: { ...ALL, minModRevision: 1 } }),
    compare: [compare],
  }
  const requests: etcd.EtcdRequest[] = [
    { kind: etcd.OP_ETCD_GRANT, id: 1n, ttlSeconds: 5 },
    operation(put('a', 'x'), { requestTxn: inner }, { requestDeleteRange: { ...ALL, prevKv: true } }),
    {
      kind: etcd.QUERY_ETCD_EVENTS,
      events: { ...ALL, from: 2, skip: 0, to: 0, prevKv: true, noPut: false, noDelete: false },
    },
    { kind: etcd.QUERY_ETCD_PAGE, range: { ...ALL, revision: 3 } },
  ]
  for (const valid of requests.map(etcd.encodeEtcdRequest)) {
    for (let at = 1; at < valid.length; at++) {
      for (const changed of [valid.slice(0, at), ...[0, 1, 3, 31, 255].map((byte) => valid.with(at, byte))]) {
        if (valid[0]! < etcd.QUERY_ETCD_TXN) driven.force(changed)
        else if (driven.machine.validateQuery(changed, 0, changed.length) === undefined) driven.read(changed)
      }
    }
  }
  expect(driven.reloaded().machine.hash()).toBe(driven.machine.hash())
})

const inside = etcd.plainRange(bytes('in/'), bytes('in0'))
const outside = etcd.plainRange(bytes('in/'), bytes('io'))
const events = { from: 1, skip: 0, to: 0, prevKv: false, noPut: false, noDelete: false }
const comparing = (range: etcd.KeyRange): etcd.TxnRequest => ({
  ...txnOf(),
  compare: [{ ...range, result: 0, target: 0, value: NONE, version: 0, createRevision: 0, modRevision: 0, lease: 0n }],
})
const nested = (step: etcd.RequestOp) => operation({ requestTxn: { ...txnOf(), failure: [step] } })

/** The scopes that each request needs, and whether a token for the prefix in/ may make it. */
test.each<[string, etcd.EtcdRequest, string[], boolean]>([
  ['put', nested(put('in/a')), ['write'], true],
  ['put outside', nested(put('out')), ['write'], false],
  ['put with prev_kv', nested(put('in/a', '', { prevKv: true })), ['read', 'write'], true],
  [
    'imported put',
    nested(put('in/a', '', { imported: { createRevision: 1, modRevision: 1, version: 1 } })),
    ['write'],
    false,
  ],
  ['delete', nested({ requestDeleteRange: { ...inside, prevKv: false } }), ['write'], true],
  ['delete outside', nested({ requestDeleteRange: { ...outside, prevKv: true } }), ['read', 'write'], false],
  ['range', { kind: etcd.QUERY_ETCD_TXN, txn: txnOf({ requestRange: inside }) }, ['read'], true],
  ['range to the end', nested({ requestRange: { ...inside, rangeEnd: bytes('\0') } }), ['read'], false],
  ['comparison', { kind: etcd.QUERY_ETCD_TXN, txn: comparing(inside) }, ['read'], true],
  ['comparison outside', { kind: etcd.QUERY_ETCD_TXN, txn: comparing(outside) }, ['read'], false],
  ['page outside', { kind: etcd.QUERY_ETCD_PAGE, range: outside }, ['read'], false],
  ['events', { kind: etcd.QUERY_ETCD_EVENTS, events: { ...inside, ...events } }, ['read'], true],
  ['events outside', { kind: etcd.QUERY_ETCD_EVENTS, events: { ...outside, ...events } }, ['read'], false],
  ['grant', { kind: etcd.OP_ETCD_GRANT, id: 1n, ttlSeconds: 5 }, ['lock'], true],
  ['keep-alive', { kind: etcd.OP_ETCD_KEEP_ALIVE, id: 1n }, ['lock'], true],
  ['revoke', { kind: etcd.OP_ETCD_REVOKE, id: 1n }, ['lock'], true],
  ['compaction', { kind: etcd.OP_ETCD_COMPACT, revision: 1 }, ['write'], false],
  ['import', { kind: etcd.OP_ETCD_BEGIN_IMPORT, revision: 1 }, ['write'], false],
])('%s needs its scopes, and stays within the prefixes of its token', (_, request, needs, isInside) => {
  const { machine } = new DrivenMachine([])
  const b = etcd.encodeEtcdRequest(request)
  const denial = (scopes: string[], ...prefixes: string[]) => {
    const [read, write, lock] = ['read', 'write', 'lock'].map((scope) => scopes.includes(scope)) as [
      boolean,
      boolean,
      boolean,
    ]
    const what = request.kind < etcd.QUERY_ETCD_TXN ? 'operation' : 'query'
    return machine.denialOf(what, b, 0, b.length, { read, write, lock, prefixes: prefixes.map(bytes) })?.why
  }
  expect(denial(needs)).toBeUndefined()
  for (const scope of needs) expect(denial(['read', 'write', 'lock'].filter((each) => each !== scope))).toBe('scope')
  expect(denial(needs, 'in/')).toBe(isInside ? undefined : 'prefix')
})
