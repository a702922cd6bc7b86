// The effect of the cluster's own trouble on leases, sessions, locks and keys with a ttl (rules G2 and G3).
import { readU53, type ShortTrouble } from '@coppice/protocol'
import { finish } from '@coppice/replica'
import { encodePut } from '@coppice/vkv/core'
import * as etcd from '@coppice/vkv/etcd'
import { encodeOpenSession } from '@coppice/vkv/internal'
import { expect, test } from 'vitest'
import { encodeAcquire, encodeRenew } from '../../../../packages/vkv/src/core/wire/operations/lock-operations.ts'
import { OP_ACQUIRE_PERMIT } from '../../../../packages/vkv/src/core/wire/operations/operations.ts'
import { encodeKeepAlive } from '../../../../packages/vkv/src/core/wire/operations/session-operations.ts'
import { bytes, DrivenMachine } from '../../support/machine-help.ts'

type Renew = (driven: DrivenMachine) => boolean

const ME = bytes('me')

function lockOf(driven: DrivenMachine, name: Uint8Array, acquire: Uint8Array, ttlMs: number): Renew {
  const fence = readU53(driven.apply(acquire), 1)
  return (each) => each.apply(encodeRenew(name, ME, fence, ttlMs))[0] === 1
}

/** Each function creates a holder, and returns its renewal. */
const HOLDERS = {
  lease(driven, ttlMs) {
    const id = BigInt(driven.index + 1)
    driven.apply(etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_GRANT, id, ttlSeconds: ttlMs / 1_000 }))
    return (each) => each.apply(etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_KEEP_ALIVE, id }))[0] === etcd.EtcdStatus.OK
  },
  session(driven, ttlMs) {
    const id = readU53(driven.apply(encodeOpenSession(ttlMs, ME)), 1)
    return (each) => each.apply(encodeKeepAlive([id])).length === 1
  },
  lock(driven, ttlMs) {
    const name = bytes(`lock-${driven.index}`)
    return lockOf(driven, name, encodeAcquire(name, ME, ttlMs, 0), ttlMs)
  },
  permit(driven, ttlMs) {
    const name = bytes(`pool-${driven.index}/permit/${'1-of-1-'.padEnd(40, 'x')}`)
    return lockOf(driven, name, encodeAcquire(name, ME, ttlMs, 0, undefined, OP_ACQUIRE_PERMIT), ttlMs)
  },
} satisfies Record<string, (driven: DrivenMachine, ttlMs: number) => Renew>
const KINDS = Object.keys(HOLDERS) as (keyof typeof HOLDERS)[]

function store(version = 'vkv/10'): DrivenMachine {
  const driven = new DrivenMachine()
  driven.machine.use(version)
  return driven
}

/** Nothing is logged from second `from`, until the trouble is at second `to`. */
function trouble(driven: DrivenMachine, from: number, to = from, short?: ShortTrouble): void {
  driven.passTo(from * 1_000)
  driven.now = to * 1_000
  finish(driven.machine.slicing.tick(++driven.index, driven.now, { change: () => undefined }, from * 1_000, short))
}

/** Lets all holders expire, and returns the second in which the last one did. */
function lastSecond(driven: DrivenMachine): number {
  while (driven.machine.holders! > 0) driven.passTo(driven.machine.dueAt)
  expect(driven.machine.dueAt).toBe(Infinity)
  return Math.floor(driven.now / 1_000)
}

test.each(
  KINDS.flatMap((kind) => [
    { kind, ttl: 10, from: 0, to: 0, end: 10 },
    { kind, ttl: 10, from: 7, to: 7, end: 17 },
    { kind, ttl: 10, from: 1, to: 600, end: 610 },
    { kind, ttl: 2, from: 0.5, to: 2.1, end: 4 },
    { kind, ttl: 3_600, from: 30, to: 31, end: 3_631 },
    { kind, ttl: 3_600, from: 3_599, to: 3_601, end: 3_660 },
    { kind, ttl: 600, from: 10, to: 500, end: 660 },
    { kind, ttl: 600, from: 580, to: 590, end: kind === 'lease' ? 1_190 : 660 },
    { kind, ttl: 600, from: 599, to: 900, end: kind === 'lease' ? 1_500 : 960 },
  ]),
)('a $kind of $ttl s ends at $end s after trouble from $from s to $to s', ({ kind, ttl, from, to, end }) => {
  const driven = store()
  HOLDERS[kind](driven, ttl * 1_000)
  trouble(driven, from, to)
  const loaded = driven.reloaded()
  expect([lastSecond(driven), lastSecond(loaded)]).toEqual([end, end])
  expect(loaded.machine.hash()).toBe(driven.machine.hash())
})

test.each(KINDS)('endless trouble keeps a %s for a minute, and a renewal begins a new one', (kind) => {
  let driven = store()
  const renew = HOLDERS[kind](driven, 10_000)
  let second = 0
  while (driven.machine.holders! > 0) {
    trouble(driven, ++second)
    if (second === 65) expect(renew(driven)).toBe(true)
    if (second % 20 === 0) driven = driven.reloaded()
  }
  expect(second).toBe(kind === 'lease' || kind === 'session' ? 136 : 135)
  expect(renew(driven)).toBe(false)
})

test.each(KINDS)('each of many outages uses up three seconds of the minute of a %s', (kind) => {
  const driven = store()
  HOLDERS[kind](driven, 10_000)
  let outages = 0
  for (; driven.machine.holders! > 0; outages++) trouble(driven, 100 * outages, 100 * (outages + 1))
  expect(outages).toBeOneOf([21, 22])
})

test.each(KINDS)('a %s that is renewed late keeps the others, but only in the minute after the trouble', (kind) => {
  const driven = store()
  const renewals = Array.from({ length: 8 }, () => HOLDERS[kind](driven, 10_000))
  trouble(driven, 5)
  const renewed = renewals.map((renew, i) => (driven.passTo(14_000 + 9_000 * i), renew(driven)))
  expect(renewed).toEqual([true, true, true, true, true, true, true, false])
})

test('punctual renewals do not keep a dead holder', () => {
  const driven = store()
  const [renew] = [HOLDERS.lease(driven, 10_000), HOLDERS.lock(driven, 10_000)]
  trouble(driven, 1)
  for (const ms of [3_000, 6_000, 9_000, 10_500]) {
    driven.passTo(ms)
    renew(driven)
  }
  expect(driven.machine.counts.locks).toBe(1)
  driven.passTo(11_001)
  expect([driven.machine.counts.locks, driven.machine.postponedHolders]).toEqual([0, 1])
})

test('trouble keeps thousands of holders, and no key with a ttl', () => {
  const driven = store()
  for (let i = 0; i < 2_500; i++) HOLDERS[KINDS[i % KINDS.length]!](driven, 10_000)
  driven.apply(encodePut(bytes('key'), bytes(''), {}, { ttlMs: 10_000 }))
  trouble(driven, 1, 20)
  driven.passTo(20_000)
  expect([driven.machine.holders, driven.machine.counts.keys]).toEqual([2_500, 0])
})

test.each(KINDS)('a %s from before the switch to vkv/10 is kept too', (kind) => {
  const driven = store('vkv/9')
  HOLDERS[kind](driven, 10_000)
  driven.machine.use('vkv/10', ++driven.index)
  expect(driven.machine.detectsOutagesFrom).toBe(Infinity)
  trouble(driven, 9, 30)
  expect(lastSecond(driven)).toBe(40)
})

test('the remaining time of an etcd lease includes its postponement', () => {
  const driven = store()
  HOLDERS.lease(driven, 10_000)
  trouble(driven, 8)
  const { reply } = driven.read(etcd.encodeEtcdRequest({ kind: etcd.QUERY_ETCD_LEASE, id: 1n, withKeys: false }))
  expect(etcd.readLeaseInfo(etcd.decodeEtcdReply(reply).body).remainingMs).toBe(9_999)
})

test.each(
  KINDS.flatMap((kind) => [
    { kind, short: 'delay', from: 1, to: 1, end: 11 } as const,
    { kind, short: 'delay', from: 7, to: 7, end: 12 } as const,
    { kind, short: 'delay', from: 9.9, to: 12.8, end: 13 } as const,
    { kind, short: 'delay', from: 5, to: 8, end: 18 } as const,
    { kind, short: 'failover', from: 6, to: 7, end: kind === 'lease' ? 17 : 12 } as const,
    { kind, short: undefined, from: 7, to: 7, end: 17 },
  ]),
)('at vkv/11, a $kind of 10 s ends at $end s after $short from $from s to $to s', ({ kind, short, from, to, end }) => {
  const driven = store('vkv/11')
  HOLDERS[kind](driven, 10_000)
  trouble(driven, from, to, short)
  const loaded = driven.reloaded()
  expect([lastSecond(driven), lastSecond(loaded)]).toEqual([end, end])
  expect(loaded.machine.hash()).toBe(driven.machine.hash())
})

test.each(KINDS)('short troubles do not add up for a %s, but adjacent stalls do', (kind) => {
  const [often, adjacent] = [store('vkv/11'), store('vkv/11')]
  for (const driven of [often, adjacent]) HOLDERS[kind](driven, 10_000)
  for (let second = 1; second < 12; second++) trouble(often, second - 0.8, second, 'delay')
  for (const from of [9, 11, 13]) trouble(adjacent, from, from + 2, 'delay')
  expect([lastSecond(often), lastSecond(adjacent)]).toEqual([12, 16])
})

test.each([
  { renewals: [11.9], end: 12.7 },
  { renewals: [11.9, 12.5], end: 13.9 },
  { renewals: [11, 11.9, 12.5], end: 14.5 },
  { renewals: [11, 11.9, 12.5, 14], end: 24 },
])('after short trouble, late renewals at $renewals s keep the others until $end s', ({ renewals, end }) => {
  const driven = store('vkv/11')
  HOLDERS.lock(driven, 10_000)
  const late = renewals.map((second) => ({ second, renew: HOLDERS.lease(driven, 10_000) }))
  trouble(driven, 5, 5, 'delay')
  for (const { second, renew } of late) {
    driven.passTo(1_000 * second)
    expect(renew(driven)).toBe(true)
  }
  driven.passTo(1_000 * end - 1)
  expect(driven.machine.counts.locks).toBe(1)
  driven.passTo(1_000 * end + 1)
  expect(driven.machine.counts.locks).toBe(0)
})

test('one late renewal after a failover does not restart the other etcd leases again', () => {
  const driven = store('vkv/11')
  const [renew] = [HOLDERS.lease(driven, 10_000), HOLDERS.lease(driven, 10_000)]
  trouble(driven, 4, 4, 'failover')
  driven.passTo(13_000)
  expect(renew(driven)).toBe(true)
  driven.passTo(14_001)
  expect(driven.machine.holders).toBe(1)
})

test.each([
  { version: 'vkv/10', owner: 'session', sizes: [300, 300, 300, 300], ticks: [8] },
  { version: 'vkv/11', owner: 'session', sizes: [200, 200, 200, 900, 1, 1], ticks: [4, 2, 2, 4] },
  { version: 'vkv/11', owner: 'ttl', sizes: [300, 300, 900], ticks: [3, 1, 1, 1] },
])(
  'at $version, pairs of keys with a $owner and $sizes KB expire in ticks of $ticks',
  ({ version, owner, sizes, ticks }) => {
    const driven = store(version)
    for (const [i, size] of sizes.entries()) {
      const lifetime =
        owner === 'ttl' ? { ttlMs: 1_000 } : { session: readU53(driven.apply(encodeOpenSession(1_000, ME)), 1) }
      for (const key of [`${i}a`, `${i}b`])
        driven.apply(encodePut(bytes(key), new Uint8Array(1_000 * size), {}, lifetime))
    }
    driven.now = 2_000
    const expired: number[] = []
    do {
      const before = driven.machine.counts.keys
      driven.tick()
      expired.push(before - driven.machine.counts.keys)
    } while (driven.machine.continuesTick)
    expect(expired).toEqual(ticks)
  },
)
