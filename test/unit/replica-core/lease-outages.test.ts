// A group with an etcd lease near its expiry, while its commits are slow or its servers fail (rules G1 and G2).
import { encodePut, type KvMachine } from '@coppice/vkv/core'
import * as etcd from '@coppice/vkv/etcd'
import { expect, test } from 'vitest'
import { bytes } from '../vkv/machine-help.js'
import { change } from './harness/setup.js'
import { StoreClient } from './harness/store-client.js'

function withLease(ttlSeconds: number) {
  const client = new StoreClient()
  client.submit([etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_GRANT, id: 1n, ttlSeconds })])
  const { c } = client.setup
  const hasEnded = (): boolean => (c.server('a').machine as unknown as KvMachine).counts.sessions === 0
  return { client, c, hasEnded }
}

test.each([700, 1_600])('a group that needs %i ms for a commit answers each write within three commits', (commitMs) => {
  const { client, c, hasEnded } = withLease(40)
  const send = c.send.bind(c)
  c.send = (from, to, m) => c.after(to === 'a' && c.servers.has(from) ? commitMs : 0, () => send(from, to, m))
  c.run(18_000)
  while (c.now < 38_000) {
    client.received.length = 0
    client.send([encodePut(bytes('key'), bytes(''), {})])
    expect(c.run(3 * commitMs, () => client.received.some(({ kind }) => kind === 'replies'))).toBe(true)
    c.run(130)
  }
  expect(c.run(45_000, hasEnded)).toBe(true)
})

test('a lease survives a restart of all replicas, and then ends within its TTL', () => {
  const { client, c, hasEnded } = withLease(10)
  c.run(7_000)
  for (const id of c.servers.keys()) c.crash(id)
  c.run(60_000)
  for (const id of c.servers.keys()) c.start(id)
  c.run(300)
  change(client.setup, ['a', 'b', 'c'])
  expect([c.run(2_000, hasEnded), c.run(8_500, hasEnded)]).toEqual([false, true])
})

test('repeated long failovers do not keep the lease of a dead holder', () => {
  const { client, c, hasEnded } = withLease(10)
  const ended: boolean[] = []
  for (let i = 0; i < 5; i++) {
    const [failed, next] = i % 2 === 0 ? (['a', 'b'] as const) : (['b', 'a'] as const)
    c.crash(failed)
    c.run(4_000)
    c.start(failed)
    c.run(300)
    change(client.setup, [next, failed, 'c'])
    c.run(300)
    ended.push(hasEnded())
  }
  // The second failover restarts the TTL.
  expect(ended).toEqual([false, false, false, false, true])
})
