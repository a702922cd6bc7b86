// What an outage, which is a time without ticks, does to etcd leases and to native lifetimes.
import { encodePut } from '@coppice/vkv/core'
import * as etcd from '@coppice/vkv/etcd'
import { encodeOpenSession } from '@coppice/vkv/internal'
import { expect, test } from 'vitest'
import { bytes, DrivenMachine } from '../../../support/machine-help.ts'

function withLease(ttlSeconds: number, version = 'vkv/9'): DrivenMachine {
  const driven = new DrivenMachine()
  driven.machine.use(version)
  driven.apply(etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_GRANT, id: 1n, ttlSeconds }))
  driven.passTo(100)
  return driven
}

const renew = (driven: DrivenMachine) => driven.apply(etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_KEEP_ALIVE, id: 1n }))

function outage(driven: DrivenMachine, from: number, to: number): void {
  driven.passTo(from)
  driven.now = to
  driven.passTo(to)
}

/** Lets all leases end, and returns the second in which the last one did. */
function lastSecond(driven: DrivenMachine): number {
  while (driven.machine.counts.sessions > 0) driven.passTo(driven.now + 100)
  expect([driven.machine.dueAt, driven.machine.detectsOutagesFrom]).toEqual([Infinity, Infinity])
  return Math.floor(driven.now / 1_000)
}

test.each([
  { ttl: 10, from: 1, to: 60, end: 70 },
  { ttl: 10, from: 3, to: 9, end: 19 },
  { ttl: 10, from: 9.9, to: 14, end: 24 },
  { ttl: 10, from: 7, to: 9, end: 10 },
  { ttl: 10, from: 9, to: 11, end: 11 },
  { ttl: 2, from: 0.5, to: 2.1, end: 4 },
  { ttl: 5, from: 1, to: 4.7, end: 9 },
  { ttl: 5, from: 3, to: 4.2, end: 5 },
  { ttl: 600, from: 10, to: 500, end: 600 },
])('a lease of $ttl s ends at $end s if there is no primary from $from s to $to s', ({ ttl, from, to, end }) => {
  const driven = withLease(ttl)
  outage(driven, from * 1_000, to * 1_000)
  expect(lastSecond(driven)).toBe(end)
})

test.each([
  [true, 50],
  [false, 40],
])('a second outage extends a lease only if its holder has renewed it: %s', (renews, end) => {
  const driven = withLease(10)
  outage(driven, 1_000, 20_000)
  if (renews) renew(driven)
  const loaded = driven.reloaded()
  outage(loaded, 21_000, 40_000)
  expect(lastSecond(loaded)).toBe(end)
})

test('a snapshot does not look like an outage', () => {
  const driven = withLease(10)
  driven.passTo(9_000)
  const loaded = driven.reloaded()
  expect([lastSecond(driven), lastSecond(loaded)]).toEqual([10, 10])
  expect(loaded.machine.hash()).toBe(driven.machine.hash())
})

test('an outage extends thousands of leases, and no native session or ttl', () => {
  const driven = withLease(10)
  for (let id = 2n; id <= 2_500n; id++)
    driven.apply(etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_GRANT, id, ttlSeconds: 10 }))
  driven.apply(encodeOpenSession(10_000, bytes('native')))
  driven.apply(encodePut(bytes('key'), bytes(''), {}, { ttlMs: 10_000 }))
  outage(driven, 1_000, 20_000)
  expect(driven.machine.counts).toMatchObject({ sessions: 2_500, keys: 0 })
})

test('a lease that is renewed in the first half of its TTL causes no ticks', () => {
  const driven = withLease(9)
  const before = driven.index
  for (let i = 1; i <= 10; i++) {
    driven.passTo(i * 3_000)
    renew(driven)
  }
  expect(driven.index - before).toBe(10)
})

test('a lease is extended only after the switch to vkv/9', () => {
  const [held, switched] = [withLease(10, 'vkv/8'), withLease(10, 'vkv/8')]
  switched.machine.use('vkv/9', ++switched.index)
  for (const driven of [held, switched]) outage(driven, 1_000, 20_000)
  expect([lastSecond(held), lastSecond(switched)]).toEqual([20, 30])
})
