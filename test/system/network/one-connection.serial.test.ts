// The sockets of quiet clients, as Node reports them, while real servers stop and return (PROTOCOL K2).
// A client whose process stalls connects to all members, so no other test may compete for the CPU.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { connect } from '@coppice/vkv'
import { expect, onTestFinished, test } from 'vitest'
import { until } from '../../kit/index.mjs'
import { PATIENCE_MS, startCoppice } from '../../kit/servers.mjs'

const CLIENTS = 24
const TTL_MS = 9_000

test('quiet clients hold one connection each, and only those of a stopped member dial again', async () => {
  const { dev, close } = await startCoppice()
  onTestFinished(close)
  const sockets: Socket[] = []
  const onSocket = (event: unknown) => void sockets.push((event as { socket: Socket }).socket)
  subscribe('net.client.socket', onSocket)
  onTestFinished(() => void unsubscribe('net.client.socket', onSocket))
  const peers = () => sockets.filter((s) => !s.destroyed).map((s) => `${s.remoteAddress}:${s.remotePort}`)
  const clients = await Promise.all(
    Array.from({ length: CLIENTS }, async () => {
      const db = await connect(dev.url)
      onTestFinished(() => db.close())
      const session = await db.session({ ttl: TTL_MS })
      const watch = db.kv.watch('config/')
      await watch.ready
      return { db, session, watch }
    }),
  )
  await expect.poll(() => peers().length, { timeout: 15_000 }).toBe(CLIENTS)
  const replicas: { id: string; address: string; pid: number }[] = dev.clusterJson.replicas
  expect(replicas.map(({ address }) => address)).toEqual(expect.arrayContaining(peers()))
  expect(new Set(peers()).size).toBeGreaterThan(1)

  const { epoch, members } = clients[0]!.db.clerk.configuration!
  const primary = replicas.find(({ id }) => id === members[0])!
  const displaced = peers().filter((peer) => peer === primary.address).length
  const dials = sockets.length
  process.kill(primary.pid, 'SIGTERM')
  const knowOfReturn = () =>
    clients.every(
      ({ db: { clerk } }) => clerk.configuration!.epoch > epoch && clerk.configuration!.members.length === 3,
    )
  await until('all clients to learn that the member has returned', knowOfReturn, PATIENCE_MS)
  expect(sockets.length - dials).toBe(displaced)
  expect(peers()).toHaveLength(CLIENTS)

  await clients[0]!.db.kv.put('config/a', '1')
  for (const { session, watch } of clients) {
    const keys = []
    for await (const event of watch) if (event.type === 'put' && keys.push(event.key) > 0) break
    expect(keys).toEqual(['config/a'])
    expect(session.signal.aborted).toBe(false)
  }
})
