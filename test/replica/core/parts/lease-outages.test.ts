// A group with an etcd lease near its expiry, while its commits are slow or its servers fail (rules G1 to G4).
import { encodePut, type KvMachine } from '@coppice/vkv/core'
import * as etcd from '@coppice/vkv/etcd'
import { expect, test } from 'vitest'
import { bytes } from '../../../vkv/support/machine-help.ts'
import { change } from '../../support/setup.ts'
import { StoreClient } from '../../support/store-client.ts'

function withLease(ttlSeconds: number, version = 'vkv/11', servers = {}) {
  const client = new StoreClient(servers, version)
  client.submit([etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_GRANT, id: 1n, ttlSeconds })])
  const { c } = client.setup
  const hasEnded = (id = 'a'): boolean => (c.server(id).machine as unknown as KvMachine).counts.sessions === 0
  return { client, c, hasEnded }
}

test.each([
  [700, 'vkv/9', 3],
  [1_600, 'vkv/9', 3],
  [700, 'vkv/10', 2],
  [4_000, 'vkv/10', 2],
  [4_000, 'vkv/11', 2],
])('a group that needs %i ms for a commit at %s answers each write within %i commits', (commitMs, version, commits) => {
  const { client, c, hasEnded } = withLease(40, version)
  const send = c.send.bind(c)
  c.send = (from, to, m) => c.after(to === 'a' && c.servers.has(from) ? commitMs : 0, () => send(from, to, m))
  c.run(18_000)
  while (c.now < 38_000) {
    client.received.length = 0
    client.send([encodePut(bytes('key'), bytes(''), {})])
    expect(c.run(commits * commitMs + 10, () => client.received.some(({ kind }) => kind === 'replies'))).toBe(true)
    c.run(130)
  }
  expect(c.run(version === 'vkv/9' ? 45_000 : 300_000, hasEnded)).toBe(true)
})

test.each(['vkv/9', 'vkv/10', 'vkv/11'])(
  'at %s, a lease survives a restart of all replicas, and then ends within its TTL',
  (version) => {
    const { client, c, hasEnded } = withLease(10, version)
    c.run(7_000)
    for (const id of c.servers.keys()) c.crash(id)
    c.run(60_000)
    for (const id of c.servers.keys()) c.start(id)
    c.run(300)
    change(client.setup, ['a', 'b', 'c'])
    expect([c.run(2_000, hasEnded), c.run(8_500, hasEnded)]).toEqual([false, true])
  },
)

test.each([
  ['vkv/9', 5],
  // Each one uses up 3.3 s of the TTL and the minute.
  ['vkv/10', 22],
  ['vkv/11', 22],
])('at %s, the lease of a dead holder ends after %i long failovers', (version, failovers) => {
  const { client, c, hasEnded } = withLease(10, version)
  const ended: boolean[] = []
  for (let i = 0; i < failovers; i++) {
    const [failed, next] = i % 2 === 0 ? (['a', 'b'] as const) : (['b', 'a'] as const)
    c.crash(failed)
    c.run(4_000)
    c.start(failed)
    c.run(300)
    change(client.setup, [next, failed, 'c'])
    c.run(300)
    ended.push(hasEnded())
  }
  expect(ended.indexOf(true)).toBe(failovers - 1)
})

const HEALTH = { kind: 'health', wallMs: 0, sleptMs: 0, freeDiskBytes: 2 ** 40 } as const

test.each(['vkv/9', 'vkv/10', 'vkv/11'])(
  'at %s, a lease survives backups that fall silent 1.1 s before its end',
  (version) => {
    const { c, hasEnded } = withLease(10, version)
    c.run(8_900)
    c.cut.add('b>a').add('c>a')
    c.run(30_000)
    c.cut.clear()
    expect([c.run(9_500, hasEnded), c.run(2_000, hasEnded)]).toEqual([false, true])
  },
)

test('without trouble, a lease ends on time, and only its tick is logged', () => {
  const { c, hasEnded } = withLease(10)
  const { nextIndex } = c.view('a')
  expect([c.run(9_990, hasEnded), c.run(20, hasEnded)]).toEqual([false, true])
  expect(c.view('a').nextIndex).toBe(nextIndex + 1)
  expect(c.events.filter(({ name }) => name === 'expiryPostponed')).toEqual([])
})

test.each(
  [
    { server: 'a', cause: 'backlog' },
    { server: 'b', cause: 'backlog' },
    { server: 'a', cause: 'stall' },
    { server: 'b', cause: 'stall' },
    { server: 'b', cause: 'stopping' },
    { server: 'b', cause: 'epoch' },
  ].flatMap((row) => [
    { ...row, version: 'vkv/10', leftMs: 10_000 },
    { ...row, version: 'vkv/11', leftMs: 8_000 },
  ]),
)('at $version, "$cause" at $server leaves a lease $leftMs ms, and a metric and an event name it', (row) => {
  const { server, cause, version, leftMs } = row
  const { client, c, hasEnded } = withLease(10, version)
  c.run(4_000)
  if (cause === 'epoch') change(client.setup, ['a', 'c'])
  if (cause === 'stopping') c.input(server, { kind: 'leave' })
  c.input(server, {
    ...HEALTH,
    hasLeases: true,
    hasBacklog: cause === 'backlog',
    sleptMs: cause === 'stall' ? 1_000 : 0,
  })
  expect([c.run(leftMs - 200, hasEnded), c.run(1_000, hasEnded)]).toEqual([false, true])
  expect(c.events.filter(({ name }) => name === 'expiryPostponed').map(({ fields }) => fields)).toMatchObject([
    { cause },
  ])
  expect(c.server('a').core!.stats.postponedExpiries).toEqual({
    epoch: 0,
    stall: 0,
    stopping: 0,
    backlog: 0,
    [cause]: 1,
  })
})

test('a backlog at a spare restarts the TTL', () => {
  const { c, hasEnded } = withLease(10, 'vkv/10', { ids: ['a', 'b', 'c', 'd'], members: ['a', 'b', 'c'] })
  c.run(4_000)
  c.input('d', { ...HEALTH, hasBacklog: true })
  expect([c.run(9_800, hasEnded), c.run(1_000, hasEnded)]).toEqual([false, true])
})

test.each([
  { what: 'a storm at the primary', at: 'a', health: { hasBacklog: true, hasStorm: true }, leftMs: 10_000 },
  { what: 'a storm at a spare', at: 'd', health: { hasBacklog: true, hasStorm: true }, leftMs: 10_000 },
  { what: 'a long stall of a spare with leases', at: 'd', health: { sleptMs: 4_000, hasLeases: true }, leftMs: 8_000 },
  { what: 'a stall of a spare without leases', at: 'd', health: { sleptMs: 4_000 }, leftMs: 6_000 },
  { what: 'a further member', members: ['a', 'b', 'c', 'd'], leftMs: 6_000 },
  { what: 'a failover', members: ['b', 'c'], leftMs: 10_000 },
])('after $what, a lease with 6 s left lasts $leftMs ms', ({ at, health, members, leftMs }) => {
  const { client, c, hasEnded } = withLease(10, 'vkv/11', { ids: ['a', 'b', 'c', 'd'], members: ['a', 'b', 'c'] })
  c.run(4_000)
  if (members === undefined) c.input(at, { ...HEALTH, ...health })
  else change(client.setup, members)
  const isOver = () => hasEnded(members?.[0])
  expect([c.run(leftMs - 200, isOver), c.run(400, isOver)]).toEqual([false, true])
})

test.each([
  { what: 'stays a member', next: ['b', 'a', 'c'], leftMs: 8_000 },
  { what: 'leaves', next: ['b', 'c'], leftMs: 10_000 },
])('after the handover of a primary that $what, a lease with 6 s left lasts $leftMs ms', ({ next, leftMs }) => {
  const { client, c, hasEnded } = withLease(10)
  const { config } = client.setup
  const members = next.map((id) => config.entry(id))
  c.run(4_000)
  config.send('b', { kind: 'drain', group: 'main', epoch: 2, prev: 1, members })
  change(client.setup, next)
  const isOver = () => hasEnded('b')
  expect([c.run(leftMs - 200, isOver), c.run(400, isOver)]).toEqual([false, true])
})

test('the report of an older server restarts the TTL, because it may mean a storm', () => {
  const { c, hasEnded } = withLease(10)
  c.run(4_000)
  const report = { kind: 'trouble', group: 'main', epoch: 1, cause: 'backlog' }
  c.send('b', 'a', report)
  expect([c.run(9_800, hasEnded), c.run(400, hasEnded)]).toEqual([false, true])
})

test('large values that are due together expire at one time, in several ticks', () => {
  const client = new StoreClient()
  const { c } = client.setup
  const keys = () => (c.server('a').machine as unknown as KvMachine).counts.keys
  const dueAt = c.now + 5_000
  for (let i = 0; i < 5; i++)
    client.submit([encodePut(bytes(`${i}`), new Uint8Array(600_000), {}, { ttlMs: Math.floor(dueAt - c.now) })])
  const { nextIndex } = c.view('a')
  c.run(6_000, () => keys() < 5)
  c.run(15)
  expect([keys(), c.view('a').nextIndex]).toEqual([0, nextIndex + 5])
})

test('trouble before the first lease is not logged, and does not extend that lease', () => {
  const client = new StoreClient()
  const { c } = client.setup
  const { nextIndex } = c.view('a')
  c.input('a', { ...HEALTH, hasBacklog: true })
  c.run(1_000)
  client.submit([etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_GRANT, id: 1n, ttlSeconds: 10 })])
  c.run(1_000)
  expect(c.view('a').nextIndex).toBe(nextIndex + 1)
})
