// The most expensive legal form of every operation and query of the key-value store, including those of the etcd API.
// The requests run in this order against one store, so each may rely on what the earlier ones have left.
import { EMPTY_BYTES, MAX_ETCD_TXN_PARTS, MAX_KEPT_ALIVE, MAX_RUN_REQUESTS, MAX_SESSION_KEYS } from '@coppice/protocol'
import { MAX_MERGES, MAX_VALUE_BYTES } from '@coppice/protocol'
import * as kv from '@coppice/vkv/core'
import * as etcd from '@coppice/vkv/etcd'
import * as wire from '@coppice/vkv/internal'
import { encodeGetChanges } from '../../../packages/vkv/src/core/native/merges/read-changes.ts'
import { OP_ACQUIRE_PERMIT } from '../../../packages/vkv/src/core/wire/operations/operations.ts'
import { encodePurgeHistory } from '../../../packages/vkv/src/core/wire/operations/purge-history.ts'
import { queueOf } from '../../../packages/vkv/src/core/store/locks/permits.ts'
import { encodeWaiters } from '../../../packages/vkv/src/core/wire/queries/waiters.ts'
import { encodeListQuotas, encodeSetQuota } from '../../../packages/vkv/src/core/wire/quotas.ts'
import { MAX_MANY, MAX_RANGE_LIMIT } from '../../../packages/vkv/src/core/wire/queries/queries.ts'
import { rounds } from '../../kit/index.mjs'
import { bytes } from './machine-help.ts'

/** The requests of one message. They are all operations or all queries. */
export interface Batch {
  readonly title: string
  readonly of: 'operations' | 'queries'
  readonly requests: readonly Uint8Array[]
  /** Set if a request handles a value of the maximum size, which takes one step however long that is. */
  readonly hasLargestValue?: true
}

/** Yields the batches, and must be given the replies to each. */
type Batches = Generator<Batch, void, Uint8Array[]>

const KEYS = rounds(20, 1_000) * 1_000
const WIDE_KEYS = 64
const HOUR_MS = 3_600_000
const LEASE = 1n

const times = <T>(count: number, make: (i: number) => T): T[] => Array.from({ length: count }, (_, i) => make(i))
const repeated = (request: Uint8Array, count = MAX_RUN_REQUESTS): Uint8Array[] => times(count, () => request)
const operations = (title: string, requests: Uint8Array[]): Batch => ({ title, of: 'operations', requests })
const queries = (title: string, requests: Uint8Array[]): Batch => ({ title, of: 'queries', requests })
const largest = (batch: Batch): Batch => ({ ...batch, hasLargestValue: true })
const keyOf = (i: number): Uint8Array => bytes(`k/${String(i).padStart(7, '0')}`)
const longKeyOf = (i: number): Uint8Array => bytes(String(i).padStart(1_024, 'l'))

const ALL = etcd.plainRange(bytes('k/'), bytes('k0'))
const WIDE = etcd.plainRange(bytes('w/'), bytes('w0'))
const PUT = { value: bytes('v'), lease: 0n, prevKv: false, ignoreValue: false, ignoreLease: false }
const etcdWrite = (success: etcd.RequestOp[], compare: etcd.Compare[] = []): Uint8Array =>
  etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_TXN, floor: 0, txn: { compare, success, failure: [] } })
const etcdRead = (ranges: etcd.RangeRequest[]): Uint8Array => {
  const success = ranges.map((requestRange) => ({ requestRange }))
  return etcd.encodeEtcdRequest({ kind: etcd.QUERY_ETCD_TXN, txn: { compare: [], success, failure: [] } })
}
const txnOf = (success: wire.Step[], comparisons: wire.Comparison[] = []): Uint8Array =>
  wire.encodeTxn({ guards: [], comparisons, success, failure: [] })

export function* heaviestRequests(): Batches {
  yield operations('etcd: enable', [etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_ENABLE })])
  const revision = yield* fill('that are read and deleted')
  yield* quotas()
  yield* nativeReads(revision)
  yield* etcdReads(revision)
  yield* values()
  yield* locksAndSessions()
  yield* queues()
  yield* caches()
  yield* deletes(revision)
}

/** Writes KEYS small keys under one etcd lease, and returns the revision after that. */
function* fill(purpose: string): Generator<Batch, number, Uint8Array[]> {
  const grant = etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_GRANT, id: LEASE, ttlSeconds: 3_600 })
  const puts = (n: number) => times(2_000, (i) => ({ requestPut: { ...PUT, key: keyOf(2_000 * n + i), lease: LEASE } }))
  const replies = yield operations(`etcd: put the keys ${purpose}`, [
    grant,
    ...times(KEYS / 2_000, (n) => etcdWrite(puts(n))),
  ])
  return etcd.decodeEtcdReply(replies.at(-1)!).revision
}

function* nativeReads(at: number): Batches {
  const keys = times(MAX_MANY, keyOf)
  const page = { prefix: bytes('k/'), limit: MAX_RANGE_LIMIT }
  yield queries('getMany', [...repeated(kv.encodeGetMany(keys), 4), ...repeated(wire.encodeEntries(keys), 4)])
  yield queries('range', repeated(kv.encodeRange({ ...page, table: kv.TABLE_KEYS, ttls: true }), 8))
  yield queries('count', repeated(kv.encodeCount(kv.TABLE_KEYS, {})))
  yield operations('increment', repeated(wire.encodeIncrement(bytes('hot'), 1, HOUR_MS)))
  yield operations('expire', repeated(wire.encodeExpire(bytes('hot'), HOUR_MS)))
  yield queries('indexAgo', repeated(wire.encodeIndexAgo(1), 64))
  yield queries('getAt', repeated(wire.encodePastOfKey(wire.QUERY_GET_AT, bytes('hot'), at), 128))
  yield queries('history', repeated(wire.encodePastOfKey(wire.QUERY_VERSIONS, bytes('hot'), 0), 64))
  yield queries('rangeAt', repeated(wire.encodePastRange(wire.QUERY_RANGE_AT, { ...page, at }), 8))
  yield queries('changed', repeated(wire.encodePastRange(wire.QUERY_CHANGED, { ...page, at: at - KEYS / 4_000 }), 8))
}

function* etcdReads(revision: number): Batches {
  const exists = { ...ALL, result: etcd.CompareResult.GREATER, target: etcd.CompareTarget.VERSION }
  const operands = { version: 0, createRevision: 0, modRevision: 0, lease: 0n, value: EMPTY_BYTES }
  const nothingMatches = { ...ALL, minModRevision: 2 ** 50 }
  const events = { ...ALL, from: revision - 10, skip: 0, to: 0, prevKv: true, noPut: false, noDelete: false }
  const lease = etcd.encodeEtcdRequest({ kind: etcd.QUERY_ETCD_LEASE, id: LEASE, withKeys: true })
  yield queries('etcd: unpaged lists', [etcdRead(times(8, () => ALL))])
  yield queries('etcd: counts', [etcdRead(times(MAX_ETCD_TXN_PARTS, () => ({ ...ALL, countOnly: true })))])
  yield queries('etcd: a sorted list', [etcdRead([{ ...ALL, sortTarget: etcd.SortTarget.VALUE, limit: 1 }])])
  yield queries('etcd: a filtered list', [etcdRead([nothingMatches])])
  yield queries('etcd: a list of an earlier revision', [etcdRead([{ ...ALL, revision: revision - 10 }])])
  yield queries(
    'etcd: pages',
    [ALL, nothingMatches].map((range) => etcd.encodeEtcdRequest({ kind: etcd.QUERY_ETCD_PAGE, range })),
  )
  yield queries('etcd: events', repeated(etcd.encodeEtcdRequest({ kind: etcd.QUERY_ETCD_EVENTS, events }), 8))
  yield queries('etcd: status', repeated(etcd.encodeEtcdRequest({ kind: etcd.QUERY_ETCD_STATUS, asWriter: true })))
  yield queries('etcd: the keys of a lease', [lease, etcd.encodeEtcdRequest({ kind: etcd.QUERY_ETCD_LEASES })])
  yield operations('etcd: comparisons of ranges', [etcdWrite([], [{ ...exists, ...operands }])])
  yield operations('etcd: keep-alives', repeated(etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_KEEP_ALIVE, id: LEASE })))
}

function* values(): Batches {
  const key = bytes('largest')
  const value = new Uint8Array(MAX_VALUE_BYTES).fill(1)
  yield largest(operations('put', [kv.encodePut(key, value)]))
  yield largest(operations('condPut', [kv.encodeCondPut(key, value, value)]))
  yield largest(queries('get', [kv.encodeGet(key), wire.encodeEntry(key)]))
  yield largest(operations('delete', [kv.encodeDelete(key)]))

  const nested = bytes('['.repeat(wire.MAX_PARSED_BYTES / 2 - 1).padEnd(wire.MAX_PARSED_BYTES - 2, ']'))
  const onJson = kv.encodeCondPut(key, bytes('[]'), undefined)
  onJson[1]! |= wire.AS_JSON
  yield operations('conditions on the most JSON that is parsed', [kv.encodePut(key, nested), ...repeated(onJson, 4)])

  const wide = new Uint8Array(256 * 1024)
  const wideKeys = times(WIDE_KEYS, (i) => bytes(`w/${i}`))
  const putWide = txnOf(wideKeys.map((key) => ({ kind: wire.STEP_PUT, key, value: wide })))
  yield largest(operations('a transaction of the maximum size', [putWide]))
  yield queries('etcd: a small transaction that reads 16 MiB many times', [etcdRead(times(1_000, () => WIDE))])
  const keep = { ...PUT, key: wideKeys[0]!, value: EMPTY_BYTES, ignoreValue: true }
  yield operations('etcd: puts that keep a large value', [etcdWrite(times(64, () => ({ requestPut: keep })))])
  yield operations('a small transaction that deletes 16 MiB', [
    txnOf(wideKeys.map((key) => ({ kind: wire.STEP_DELETE, key }))),
  ])

  const lasting = { kind: wire.STEP_PUT_LASTING, value: EMPTY_BYTES, ttlMs: HOUR_MS, session: 0 } as const
  const steps = times(wire.MAX_TXN_PARTS, (i) => ({ ...lasting, key: bytes(`t/${i}`) }))
  yield operations('a transaction with the most steps', [
    kv.encodeOnce({ key: bytes('once'), keepMs: HOUR_MS }, txnOf(steps)),
  ])
  const unchanged = {
    relation: wire.RANGE_UNCHANGED,
    behindStart: false,
    since: 2 ** 50,
    keys: wire.MAX_UNCHANGED_KEYS,
  } as const
  yield operations(
    'transactions with the largest unchanged range',
    repeated(txnOf([], [{ ...unchanged, key: bytes('t/'), end: bytes('t0') }]), 16),
  )
  yield operations('a timed transaction', [txnOf(steps)])

  const edit = { type: bytes('counter'), typeVersion: 1, rule: EMPTY_BYTES, lca: { value: bytes('0') } }
  const edits = times(MAX_MERGES, (i) => ({ ...edit, key: bytes(`m/${i}`), incoming: { value: bytes('1') } }))
  yield operations('merge', repeated(wire.encodeMerge(edits), 8))
  yield queries('getMergeable', [
    wire.encodeGetMergeable(bytes('m/0')),
    encodeGetChanges(bytes('m/0'), 1, undefined, true),
  ])
}

function* locksAndSessions(): Batches {
  const opened = yield operations('openSession', repeated(wire.encodeOpenSession(HOUR_MS, bytes('session'))))
  const ids = opened.map((reply) => wire.decodeOpenReply(reply)!)
  const session = ids[0]!
  const owner = bytes('owner')
  yield operations('keepAlive', repeated(wire.encodeKeepAlive(ids.slice(0, MAX_KEPT_ALIVE)), 32))
  const acquired = yield operations(
    'acquire',
    times(1_000, (i) => wire.encodeAcquire(longKeyOf(i), owner, HOUR_MS, 0)),
  )
  const fences = acquired.map((reply) => wire.decodeAcquireReply(reply).fence)
  yield operations(
    'renew',
    fences.map((fence, i) => wire.encodeRenew(longKeyOf(i), owner, fence, HOUR_MS)),
  )
  yield operations(
    'release',
    fences.map((fence, i) => wire.encodeRelease(longKeyOf(i), owner, fence)),
  )
  const permitOf = (i: number) =>
    bytes(`/permit/${`${i === 0 ? 1_000 : 1}-of-1000-${i}`.padEnd(40, 'x')}`.padStart(1_024, 's'))
  yield operations(
    'permit',
    times(1_000, (i) => wire.encodeAcquire(permitOf(i), owner, HOUR_MS, session, undefined, OP_ACQUIRE_PERMIT)),
  )
  yield queries('waiters', repeated(encodeWaiters(queueOf(permitOf(0))!), 16))
  yield queries('a page of waiters', repeated(encodeWaiters(queueOf(permitOf(0))!, 0), 16))
  yield operations('release a permit for all waiters', [wire.encodeRelease(permitOf(0), owner, 0)])
  yield operations('open a sticky session', [
    wire.encodeOpenSession(HOUR_MS, bytes('session'), wire.OP_OPEN_STICKY_SESSION),
  ])
  const bound = { kind: wire.STEP_PUT_LASTING, value: EMPTY_BYTES, ttlMs: 0, session } as const
  yield largest(
    operations('bind the most keys to a session', [
      txnOf(times(MAX_SESSION_KEYS, (i) => ({ ...bound, key: longKeyOf(i) }))),
    ]),
  )
  yield operations('endSession', [wire.encodeEndSession(session, wire.END_CLOSED)])
}

function* queues(): Batches {
  const queue = bytes('q'.repeat(256))
  const nameOf = (i: number): Uint8Array => wire.jobName(queue, bytes(String(i).padStart(256, 'j')))
  const enqueue = (key: Uint8Array): wire.Step => ({ kind: wire.STEP_ENQUEUE, key, delayMs: 0, value: bytes('1') })
  yield largest(operations('enqueue', [txnOf(times(16_384, (i) => enqueue(nameOf(i))))]))
  yield operations('enqueue in many queues', [
    txnOf(times(200, (i) => enqueue(wire.jobName(bytes(`q/${i}`), EMPTY_BYTES)))),
  ])
  const open = wire.encodeOpenSession(HOUR_MS, bytes('worker'), wire.OP_OPEN_WORKER_SESSION)
  const [opened] = yield operations('open the session of a worker', [open])
  const request = { session: wire.decodeOpenReply(opened!)!, queue, wanted: 1_000, reports: [] }
  const first = wire.encodeWork({ ...request, policy: { attempts: 1, backoffsMs: [0] } })
  const replies = yield operations('work: claim', [first, ...repeated(wire.encodeWork(request), 9)])
  const retry = { pauseMs: 0, error: bytes('e'.repeat(1_024)), earlierMs: 0 }
  const reports = replies.flatMap((reply) => {
    const { index: token, claims } = wire.decodeWorkReply(reply, 0)!
    return claims.map(({ id }) => ({ outcome: wire.JOB_FAILED, token, id, retry }))
  })
  yield operations('work: report and claim', [wire.encodeWork({ ...request, reports: reports.slice(0, 1_000) })])
  yield operations('end the session of a worker', [wire.encodeEndSession(request.session, wire.END_CLOSED)])
  yield queries('payload', repeated(wire.encodeQueueQuery(wire.QUERY_PAYLOAD, nameOf(0))))
  yield queries('job', repeated(wire.encodeQueueQuery(wire.QUERY_JOB, nameOf(0))))
  yield queries('queues', repeated(wire.encodeQueueQuery(wire.QUERY_QUEUES, EMPTY_BYTES, false, EMPTY_BYTES), 16))
  yield queries('dead jobs', repeated(wire.encodeQueueQuery(wire.QUERY_DEAD_JOBS, queue, true, EMPTY_BYTES), 16))
  yield queries('summaries', repeated(wire.encodeQueueQuery(wire.QUERY_SUMMARIES, EMPTY_BYTES, false, EMPTY_BYTES), 16))
  yield queries('jobs', repeated(wire.encodeQueueQuery(wire.QUERY_JOBS, queue, true, EMPTY_BYTES, 'ready'), 16))
  yield operations('limit a queue', repeated(wire.encodeLimit(queue, { running: 1, rate: { max: 1, perMs: HOUR_MS } })))
  yield operations(
    'clear a queue',
    repeated(wire.encodeClear({ queue, state: 'ready', minAgeMs: 0, cursor: EMPTY_BYTES }), 8),
  )
}

function* caches(): Batches {
  const [opened] = yield operations('cache: open', [wire.encodeCacheOpen(60_000)])
  const holder = wire.decodeCacheOpened(opened!)
  const keys = times(1_000, (i) => bytes(`m/${i}`))
  const upTo = 2 ** 50
  const lease = (): Batch =>
    operations(
      'cache: lease',
      keys.map((key) => wire.encodeCacheLease(holder, key)),
    )
  yield lease()
  yield operations('cache: keep', repeated(wire.encodeCacheKeep(holder)))
  yield operations('cache: forget', [
    wire.encodeCacheForget(
      holder,
      keys.map((key) => ({ key, upTo })),
    ),
  ])
  yield lease()
  yield operations('cache: drop', [wire.encodeCacheDrop(holder, upTo)])
  yield lease()
  yield operations('cache: revoke', repeated(wire.encodeRevokeLeases(keys), 8))
  yield operations('etcd: a delete while caches hold leases', [
    etcdWrite([{ requestDeleteRange: { ...ALL, prevKv: true } }]),
  ])
  yield operations('cache: close', [wire.encodeCacheClose(holder)])
}

function* quotas(): Batches {
  const prefixes = times(1_000, (i) => (i < 2 ? keyOf(0).subarray(0, i) : longKeyOf(i)))
  yield operations(
    'setQuota',
    prefixes.map((prefix) => encodeSetQuota(prefix, 2 ** 50)),
  )
  yield queries('quotas', repeated(encodeListQuotas(), 16))
}

function* deletes(revision: number): Batches {
  const revoke = etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_REVOKE, id: LEASE })
  yield queries('etcd: a list of deleted keys', [etcdRead([{ ...ALL, revision, limit: 1 }])])
  yield operations('deleteRange', repeated(wire.encodeDeleteRange({ prefix: bytes('t/') }, 0), 16))
  yield* fill('that end with their lease')
  yield operations('etcd: revoke', [revoke])
  yield operations('etcd: compact', [etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_COMPACT, revision })])
  yield operations('purgeHistory', [encodePurgeHistory(revision)])
  yield operations('etcd: begin an import', [etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_BEGIN_IMPORT, revision })])
}
