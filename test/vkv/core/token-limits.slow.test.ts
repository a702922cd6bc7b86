// The limits on sessions, waiting calls, caches, idempotency keys and watches count for each token.
import {
  MAX_IDEMPOTENCY_BYTES,
  MAX_SESSIONS,
  MAX_WATCHES,
  MAX_WATCHES_PER_CONNECTION,
  TokenCounts,
} from '@coppice/protocol'
import type { Asker } from '@coppice/replica'
import { encodePut } from '@coppice/vkv/core'
import * as etcd from '@coppice/vkv/etcd'
import * as wire from '@coppice/vkv/internal'
import { expect, test } from 'vitest'
import { OpenWatches } from '../../../packages/replica/src/core/parts/watches/open-watches.ts'
import type { Watch } from '../../../packages/replica/src/core/parts/watches/watch.ts'
import { MAX_WAITERS } from '../../../packages/vkv/src/core/store/locks/lock-table.ts'
import { encodeOnce } from '../../../packages/vkv/src/core/wire/operations/idempotency.ts'
import { WRITE_FULL } from '../../../packages/vkv/src/core/wire/replies/replies.ts'
import { rounds } from '../../kit/index.mjs'
import fc from '../../kit/seeded-fast-check.ts'
import { bytes, DrivenMachine } from '../support/machine-help.ts'

const [A, B, C] = [7, 8, 9].map((serial): Asker => ({ serial, scopes: ['read', 'write', 'lock'] })) as [
  Asker,
  Asker,
  Asker,
]
const HOUR_MS = 3_600_000
const OPEN_SESSION = wire.encodeOpenSession(HOUR_MS, bytes(''))
const OPEN_CACHE = wire.encodeCacheOpen(60_000)

function machineAt(version: string): DrivenMachine {
  const m = new DrivenMachine(undefined, 0)
  m.machine.use(version)
  return m
}

/** Takes until a refusal, and returns how many it got. */
function fill(take: () => boolean): number {
  let count = 0
  while (take()) count++
  return count
}

test('a token at its limit stops no other, until all together have twice as much', () => {
  const counts = new TokenCounts()
  const got = [1, 2, 3].map((token) => fill(() => !counts.isFull(token, 10) && (counts.add(token, 1), true)))
  expect(got).toEqual([10, 10, 0])
  counts.add(1, -4)
  counts.add(2, -1)
  expect([counts.largest, counts.useOf(10)]).toEqual([
    { token: 2, used: 9 },
    { used: 9, limit: 10 },
  ])
  counts.add(3, 4)
  expect(counts.useOf(10)).toEqual({ used: 19, limit: 20 })
})

test('sessions that a token has leaked before the switch count only against that token afterwards', () => {
  const m = machineAt('vkv/11')
  const open = (asker?: Asker): boolean => wire.decodeOpenReply(m.apply(OPEN_SESSION, asker)) !== undefined
  expect([fill(() => open(A)), open(B)]).toEqual([MAX_SESSIONS, false])
  m.machine.use('vkv/12')
  expect([open(A), open(B), open()]).toEqual([false, true, true])
  const holder = { token: A.serial, used: MAX_SESSIONS }
  expect(m.machine.limitsInUse[0]).toEqual({ name: 'sessions', used: MAX_SESSIONS, limit: MAX_SESSIONS, holder })
})

test('each token has its own limit of waiting calls', () => {
  const m = machineAt('vkv/12')
  const sessions = new Map([A, B].map((asker) => [asker, wire.decodeOpenReply(m.apply(OPEN_SESSION, asker))!]))
  const wait = (asker: Asker): boolean => {
    const acquire = wire.encodeAcquire(bytes('l'), bytes(`${m.index}`), HOUR_MS, sessions.get(asker)!)
    return wire.decodeAcquireReply(m.apply(acquire, asker)).kind === 'queued'
  }
  wait(A)
  expect([fill(() => wait(A)), wait(B)]).toEqual([MAX_WAITERS, true])
})

test('caches share one limit before vkv/12, and then count for each token', () => {
  const m = machineAt('vkv/11')
  const open = (asker: Asker): boolean => Boolean(wire.decodeCacheOpened(m.apply(OPEN_CACHE, asker)))
  expect([fill(() => open(A)), open(B)]).toEqual([10_000, false])
  m.machine.use('vkv/12')
  expect([A, B, C].map((asker) => fill(() => open(asker)))).toEqual([0, 10_000, 0])
})

test('each token has its own space for idempotency keys', () => {
  const m = machineAt('vkv/12')
  m.apply(encodePut(bytes('large'), new Uint8Array(60_000)))
  const success = [
    { kind: wire.STEP_GET, key: bytes('large') },
    { kind: wire.STEP_PUT, key: bytes('k'), value: bytes('v') },
  ] as const
  const txn = wire.encodeTxn({ guards: [], comparisons: [], success, failure: [] })
  const write = (asker: Asker): boolean =>
    m.apply(encodeOnce({ key: bytes(`${m.index}`), keepMs: HOUR_MS }, txn), asker)[0] !== WRITE_FULL
  expect(fill(() => write(A)) / (MAX_IDEMPOTENCY_BYTES / 60_000)).toBeCloseTo(1)
  expect(write(B)).toBe(true)
  m.passTo(2 * HOUR_MS)
  expect([m.machine.heldBy(A.serial).idempotencyKeys, write(A)]).toEqual([0, true])
})

test('each token has its own limit of watches', () => {
  const watches = new OpenWatches()
  let id = 0
  const next = (token: number) =>
    ({ connection: 100 * token + Math.floor(++id / MAX_WATCHES_PER_CONNECTION), watchId: id, isFeed: false }) as Watch
  const first = next(1)
  watches.add(first, 1)
  const got = [1, 2, 3].map((token) => fill(() => watches.add(next(token), token)))
  expect(got).toEqual([MAX_WATCHES - 1, MAX_WATCHES, 0])
  watches.delete(first)
  expect([2, 1].map((token) => watches.add(next(token), token))).toEqual([false, true])
})

/** `id` is that of an earlier session or cache. */
const OPERATIONS: readonly ((id: number, name: Uint8Array) => Uint8Array)[] = [
  () => wire.encodeOpenSession(2_000, bytes('')),
  (id) => wire.encodeEndSession(id, wire.END_CLOSED),
  (id, name) => wire.encodeAcquire(bytes('l'), name, 1_500, id),
  (id, name) => wire.encodeAcquire(bytes('m'), name, 9_000, id),
  (id, name) => wire.encodeRelease(bytes('l'), name, 0, id),
  () => wire.encodeCacheOpen(2_000),
  (id, name) => wire.encodeCacheLease(id, name),
  (id) => wire.encodeCacheDrop(id, 2 ** 40),
  (id) => wire.encodeCacheClose(id),
  (id) => etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_GRANT, id: BigInt(id + 1), ttlSeconds: 2 }),
  (_, name) => encodeOnce({ key: name, keepMs: 1_500 }, encodePut(bytes('k'), name)),
]

function countsOf({ machine }: DrivenMachine): number[][] {
  const { sessions, caches, limitsInUse } = machine
  const all = [sessions.counts, caches.holderCounts, caches.leaseCounts]
  return [
    ...all.map((counts) => [0, A.serial, B.serial].map((token) => counts.of(token))),
    ...limitsInUse.map(({ used, limit, holder }) => [used, limit, holder?.used ?? 0]),
  ]
}

test('a replica that loads a snapshot has the same counts as one that has applied every entry', async () => {
  const anyStep = fc.record({
    kind: fc.nat(OPERATIONS.length + 1),
    asker: fc.constantFrom(A, A, B, undefined),
    earlier: fc.nat(2),
    name: fc.constantFrom('x', 'y', 'z'),
  })
  const seen = new Set<number>()
  const property = fc.property(fc.array(anyStep, { minLength: 40, maxLength: 60 }), (steps) => {
    const m = machineAt('vkv/11')
    const opened: { asker: Asker | undefined; id: number }[] = []
    for (const [i, { kind, asker, earlier, name }] of steps.entries()) {
      const { id = 2 ** 30 } = opened.filter((each) => each.asker === asker).at(-1 - earlier) ?? {}
      if (kind < OPERATIONS.length) m.apply(OPERATIONS[kind]!(id, bytes(name)), asker)
      else if (kind === OPERATIONS.length) m.passTo(m.now + 600)
      else m.machine.use('vkv/12')
      if (kind === 0 || kind === 5) opened.push({ asker, id: m.index })
      if (i % 4 === 0) expect(countsOf(m.reloaded())).toEqual(countsOf(m))
      for (const [row, counts] of countsOf(m).entries()) if (counts[0]! > 0) seen.add(row)
    }
    m.passTo(m.now + HOUR_MS)
    expect(
      countsOf(m)
        .flat()
        .filter((count) => count !== 0 && count < MAX_SESSIONS),
    ).toEqual([])
  })
  await fc.assert(property, { numRuns: rounds(30, 3_000) })
  expect(seen.size).toBe(countsOf(machineAt('vkv/12')).length)
})
