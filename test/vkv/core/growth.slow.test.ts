// The writes that a full store admits do not make it grow beyond its reserve (PROTOCOL 5 R4).
import { encodeCondPut, encodeDelete, encodePut } from '@coppice/vkv/core'
import { expect, test } from 'vitest'
import { OPERATIONS } from '../../../packages/vkv/src/core/operation-table.ts'
import { MAX_MARKS } from '../../../packages/vkv/src/core/store/cache-leases.ts'
import { RESERVE_BYTES } from '../../../packages/vkv/src/core/store/reserve.ts'
import { END_CLOSED } from '../../../packages/vkv/src/core/wire/changes.ts'
import * as etcd from '../../../packages/vkv/src/core/wire/etcd/requests.ts'
import * as cache from '../../../packages/vkv/src/core/wire/operations/cache-operations.ts'
import { encodeDeleteRange } from '../../../packages/vkv/src/core/wire/operations/delete-range.ts'
import { encodeOnce, OP_ONCE } from '../../../packages/vkv/src/core/wire/operations/idempotency.ts'
import * as lock from '../../../packages/vkv/src/core/wire/operations/lock-operations.ts'
import { encodePurgeHistory } from '../../../packages/vkv/src/core/wire/operations/purge-history.ts'
import * as session from '../../../packages/vkv/src/core/wire/operations/session-operations.ts'
import * as step from '../../../packages/vkv/src/core/wire/operations/step-cursor.ts'
import * as txn from '../../../packages/vkv/src/core/wire/operations/txn-operations.ts'
import { jobName } from '../../../packages/vkv/src/core/wire/queues/job-names.ts'
import { encodeClear, encodeLimit } from '../../../packages/vkv/src/core/wire/queues/queue-operations.ts'
import { encodeWork } from '../../../packages/vkv/src/core/wire/queues/work.ts'
import { encodeSetQuota } from '../../../packages/vkv/src/core/wire/quotas.ts'
import { bytes, DrivenMachine } from '../support/machine-help.ts'

const MANY = 10_000
const HOUR = 3_600_000
const [ME, QUEUE, LARGE] = [bytes('me'), bytes('queue'), bytes('large')]

const key = (i: number, length = 8): Uint8Array => bytes(`${i}`.padStart(length, '0'))
const once = (i: number, operation: Uint8Array): Uint8Array => encodeOnce({ key: key(i, 128), keepMs: HOUR }, operation)
const steps = (...success: txn.Step[]): Uint8Array =>
  txn.encodeTxn({ guards: [], comparisons: [], success, failure: [] })
const readAndDelete = (i: number): Uint8Array =>
  steps({ kind: step.STEP_GET, key: LARGE }, { kind: step.STEP_DELETE, key: key(i) })
const etcdDelete = (start: Uint8Array, rangeEnd = bytes('')): Uint8Array => {
  const success = [{ requestDeleteRange: { key: start, rangeEnd, prevKv: true } }]
  return etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_TXN, txn: { compare: [], success, failure: [] }, floor: 0 })
}

class Store extends DrivenMachine {
  /** The number of keys, locks or sessions that a load makes, and of the operations that it sends. */
  readonly many: number

  constructor(many = MANY) {
    super([], 0)
    this.many = many
    this.apply(encodePut(LARGE, new Uint8Array(30_000)))
  }

  /** Without the history, which a replica keeps on disk (memory-limit.test.ts). */
  get bytes(): number {
    return this.machine.size.bytes - this.machine['store'].history.ownBytes
  }

  /** Applies an operation, and returns its index, which is the id or the token of what it has made. */
  add(operation: Uint8Array): number {
    this.apply(operation)
    return this.index
  }

  addMany(operationOf: (i: number) => Uint8Array): number[] {
    return Array.from({ length: this.many }, (_, i) => this.add(operationOf(i)))
  }

  /** Like a primary, it admits a whole message before it applies any of it. Returns the number of refusals. */
  whenFull(operationOf: (i: number) => Uint8Array, count = this.many): number {
    const { machine } = this
    machine.setFull(true)
    let refused = count
    for (let first = 0; first < count; first += 4_096) {
      const admitted: Uint8Array[] = []
      for (let i = first; i < Math.min(count, first + 4_096); i++) {
        const b = operationOf(i)
        const index = this.index + 1 + admitted.length
        if (machine.allowedWhenFull(b, 0, b.length) && machine.takeReserve(index, b, 0, b.length)) admitted.push(b)
      }
      this.now++
      for (const b of admitted) this.apply(b)
      refused -= admitted.length
    }
    return refused
  }
}

/** Prepares a store that still has room, and returns the operations for the time when it is full. */
type Load = (s: Store) => (i: number) => Uint8Array

const withKeys =
  (operationOf: (i: number) => Uint8Array, valueBytes = 1): Load =>
  (s) => {
    s.addMany((i) => encodePut(key(i), new Uint8Array(valueBytes)))
    return operationOf
  }
const withJobs =
  (operationOf: (i: number) => Uint8Array): Load =>
  (s) => {
    s.addMany((i) => steps({ kind: step.STEP_ENQUEUE, key: jobName(QUEUE, key(i)), delayMs: 0, value: ME }))
    return operationOf
  }
const withLocks =
  (operationOf: (i: number, token: number) => Uint8Array): Load =>
  (s) => {
    const tokens = s.addMany((i) => lock.encodeAcquire(key(i), ME, HOUR, 0, ME))
    return (i) => operationOf(i, tokens[i]!)
  }
const withSessions =
  (operationOf: (id: number) => Uint8Array): Load =>
  (s) => {
    const ids = s.addMany(() => session.encodeOpenSession(HOUR, ME))
    return (i) => operationOf(ids[i]!)
  }
const withCache =
  (operationOf: (i: number, holder: number) => Uint8Array): Load =>
  (s) => {
    const holder = s.add(cache.encodeCacheOpen(60_000))
    s.addMany((i) => cache.encodeCacheLease(holder, key(i)))
    return (i) => operationOf(i, holder)
  }
const withLeases =
  (kind: typeof etcd.OP_ETCD_REVOKE | typeof etcd.OP_ETCD_KEEP_ALIVE): Load =>
  (s) => {
    s.addMany((i) => etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_GRANT, id: BigInt(i + 1), ttlSeconds: 60 }))
    return (i) => etcd.encodeEtcdRequest({ kind, id: BigInt(i + 1) })
  }

/** These need no reserve, and do not make the store larger. */
const FREE: Record<string, Load> = {
  delete: withKeys((i) => encodeDelete(key(i))),
  'delete of a missing key': () => (i) => encodeDelete(key(i, 1_000)),
  'conditional delete': withKeys((i) => encodeCondPut(key(i), new Uint8Array(1), undefined)),
  'delete of a range': withKeys((i) => encodeDeleteRange({ prefix: key(i) }, 0)),
  'transaction that reads and deletes': withKeys(readAndDelete),
  'transaction that cancels and retries jobs': withJobs((i) =>
    steps({ kind: i % 2 === 0 ? step.STEP_CANCEL : step.STEP_RETRY, key: jobName(QUEUE, key(i)) }),
  ),
  'limit of a queue': withJobs((running) => encodeLimit(QUEUE, { running })),
  'clearing of a queue': withJobs(() => encodeClear({ queue: QUEUE, state: 'ready', minAgeMs: 0, cursor: bytes('') })),
  'transaction that reads the time': withKeys((i) => readAndDelete(i).with(0, txn.OP_TXN_TIMED)),
  'delete that frees more than its idempotency key takes': withKeys((i) => once(i, encodeDelete(key(i))), 400),
  'repetition with an idempotency key': (s) => {
    s.addMany((i) => once(i, encodeDelete(key(i))))
    return (i) => once(i, encodeDelete(key(i)))
  },
  'read with an idempotency key': () => (i) => once(i, steps({ kind: step.STEP_GET, key: LARGE })),
  'purge of the history': () => (i) => encodePurgeHistory(i + 1),
  'renewal of a lock': withLocks((i, token) => lock.encodeRenew(key(i), ME, token, HOUR)),
  'renewal with the same value': withLocks((i, token) => lock.encodeRenew(key(i), ME, token, HOUR, ME)),
  'abandonment of a lock': withLocks((i, token) => lock.encodeRenew(key(i), ME, token, 0)),
  'release to a waiter': (s) => {
    const releases = withLocks((i, token) => lock.encodeRelease(key(i), ME, token))(s)
    const waiting = s.add(session.encodeOpenSession(HOUR, ME))
    s.addMany((i) => lock.encodeAcquire(key(i), bytes('next'), HOUR, waiting))
    return releases
  },
  'renewal of a session': withSessions((id) => session.encodeKeepAlive([id])),
  'end of a session': withSessions((id) => session.encodeEndSession(id, END_CLOSED)),
  'request of an idle worker': (s) => {
    const id = s.add(session.encodeOpenSession(HOUR, ME, session.OP_OPEN_WORKER_SESSION))
    return () => encodeWork({ session: id, queue: QUEUE, wanted: 1, reports: [] })
  },
  'renewal of a cache': withCache((_, holder) => cache.encodeCacheKeep(holder)),
  'return of a lease': withCache((i, holder) => cache.encodeCacheForget(holder, [{ key: key(i), upTo: 2 * MANY }])),
  'return of all leases': withCache((_, holder) => cache.encodeCacheDrop(holder, 2 * MANY)),
  'end of a cache': withCache((_, holder) => cache.encodeCacheClose(holder)),
  'etcd delete': withKeys((i) => etcdDelete(key(i))),
  'etcd revocation': withLeases(etcd.OP_ETCD_REVOKE),
  'etcd renewal': withLeases(etcd.OP_ETCD_KEEP_ALIVE),
  'etcd compaction': withKeys((revision) => etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_COMPACT, revision })),
  'first use of etcd': withKeys(() => etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_ENABLE })),
  'start of an etcd import': () => (revision) => etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_BEGIN_IMPORT, revision }),
}

/** These store a little, up to a reserve or a limit of their own. The number is how many are sent. */
const BOUNDED: Record<string, readonly [Load, number?]> = {
  'delete with an idempotency key': [() => (i) => once(i, encodeDelete(key(i))), 3 * MANY],
  'conditional delete with an idempotency key': [
    () => (i) => once(i, encodeCondPut(key(i), undefined, undefined)),
    3 * MANY,
  ],
  'transaction with a large stored reply': [withKeys((i) => once(i, readAndDelete(i)), 100), 1_000],
  'renewal with a larger value': [withLocks((i, token) => lock.encodeRenew(key(i), ME, token, HOUR, key(0, 1_000)))],
  'new worker': [() => () => session.encodeOpenSession(HOUR, key(0, 128), session.OP_OPEN_WORKER_SESSION), 3 * MANY],
  'new cache': [() => () => cache.encodeCacheOpen(60_000)],
  'new lease': [withCache((i, holder) => cache.encodeCacheLease(holder, key(i, 1_000)))],
  'new quota': [() => (i) => encodeSetQuota(key(i, 1_000), 1), 2_000],
}

const kindsSent = new Set<number>()

function run(s: Store, load: Load, count?: number): { readonly refused: number; readonly grown: number } {
  const operationOf = load(s)
  kindsSent.add(operationOf(0)[0]!)
  const before = s.bytes
  return { refused: s.whenFull(operationOf, count), grown: s.bytes - before }
}

test.each(Object.entries(FREE))('a full store admits every %s, and does not grow', (_, load) => {
  const s = new Store(500)
  s.machine['store'].reserve.take = () => false
  const { refused, grown } = run(s, load)
  expect(refused).toBe(0)
  expect(grown).toBeLessThan(500)
})

test.each(Object.entries(BOUNDED))('a full store admits a %s, and grows by a bounded amount', (_, [load, count]) => {
  const { refused, grown } = run(new Store(), load, count)
  expect(refused).toBeLessThan(count ?? MANY)
  // The reserve does not count the rows in the expiry index.
  expect(grown).toBeLessThan(2 * RESERVE_BYTES)
})

test('the tests above have sent every kind of operation that a full store may admit', () => {
  const admitted = [...OPERATIONS.keys()].filter((kind) => OPERATIONS[kind]?.allowedWhenFull !== undefined)
  const grant = etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_GRANT, id: 1n, ttlSeconds: 60 })
  expect(run(new Store(1), () => () => grant).refused).toBe(1)
  expect(kindsSent).toEqual(new Set([...admitted, OP_ONCE]))
})

test('a used reserve stops only its own purpose, until a delete makes room or the store has space', () => {
  const s = new Store(3_000)
  const lease = withCache((i, holder) => cache.encodeCacheLease(holder, key(i, 1_000)))(s)
  const isAdmitted = (operation: Uint8Array): boolean => s.whenFull(() => operation, 1) === 0
  s.apply(encodePut(ME, new Uint8Array(RESERVE_BYTES)))
  s.whenFull(lease)
  expect(isAdmitted(lease(MANY))).toBe(false)
  expect(isAdmitted(session.encodeOpenSession(HOUR, ME, session.OP_OPEN_WORKER_SESSION))).toBe(true)
  expect(isAdmitted(once(0, encodeDelete(ME)))).toBe(true)
  expect(isAdmitted(lease(MANY))).toBe(true)
  s.whenFull((i) => lease(2 * MANY + i))
  expect(isAdmitted(lease(MANY + 1))).toBe(false)
  s.machine.setFull(false)
  expect(isAdmitted(lease(MANY + 1))).toBe(true)
})

test.each([
  ['vkv/13', MANY, cache.LEASE_GRANTED],
  ['vkv/14', MAX_MARKS, cache.LEASE_REFUSED],
])('in %s, a large delete that waits for a cache marks %i keys, and none is leased again', (version, marks, other) => {
  const s = new Store()
  s.machine.use(version)
  s.addMany((i) => encodePut(key(i), ME))
  const holder = s.add(cache.encodeCacheOpen(60_000))
  const lease = (name: Uint8Array): number => s.apply(cache.encodeCacheLease(holder, name))[0]!
  lease(key(MANY - 1))
  s.whenFull(() => etcdDelete(key(0), key(MANY)), 1)
  expect(s.machine.caches.marks.count).toBe(marks)
  expect([lease(key(0)), lease(key(MANY - 2)), lease(LARGE)]).toEqual([cache.LEASE_REFUSED, cache.LEASE_REFUSED, other])
  s.apply(cache.encodeCacheDrop(holder, s.index))
  s.whenFull(() => etcdDelete(key(0), key(MANY)), 1)
  expect([s.machine.counts.keys, lease(LARGE)]).toEqual([1, cache.LEASE_GRANTED])
})
