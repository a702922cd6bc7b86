// The etcd API keeps the data of the oldest release that had it, and stays correct during a rolling upgrade.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Etcd3 } from 'etcd3'
import { expect, onTestFinished, test } from 'vitest'
import { b64 } from '../../oracles/etcd/clients.mjs'
import { Cluster } from '../../kit/cluster.ts'
import { COMMAND } from '../../kit/command.mjs'
import { pause, until } from '../../kit/index.mjs'
import { install, PREVIOUS } from '../support/released-packages.ts'

/** Starts two replicas of a release. */
async function startRelease(release: string): Promise<Cluster> {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-etcd-upgrade-'))
  const released = await install(dir, release)
  const cluster = await Cluster.start({ configServers: 1, replicas: 2, wanted: 2, ...released })
  onTestFinished(async () => {
    await cluster.stop()
    rmSync(dir, { recursive: true, force: true })
  })
  return cluster
}

test(
  'an upgrade from 0.2.0 keeps etcd versions and leases, and removes the side keys',
  { timeout: 400_000 },
  async () => {
    const cluster = await startRelease('0.2.0')
    const at = { r1: cluster.byId('r1').address, r2: cluster.byId('r2').address }
    const bothReady = async () => {
      for (const id of ['r1', 'r2'] as const)
        await until(`${id} ready`, async () => (await fetch(`http://${at[id]}/readyz`)).ok, 120_000)
    }
    const ask = async (id: keyof typeof at, path: string, body: object) => {
      const options = { method: 'POST', body: JSON.stringify(body), headers: { connection: 'close' } }
      return JSON.parse(await (await fetch(`http://${at[id]}/v3/${path}`, options)).text())
    }

    await bothReady()
    const { ID: lease } = await ask('r1', 'lease/grant', { TTL: 3_600 })
    const key = b64('leader')
    const created = (await ask('r1', 'kv/put', { key, lease })).header.revision
    let version = 1
    await cluster.restartAll()
    await bothReady()
    for (const id of ['r1', 'r2'] as const) {
      expect(await ask(id, 'kv/put', { key, lease })).toHaveProperty('header')
      const expected = { create_revision: created, version: String(++version), lease }
      expect(await ask(id, 'kv/range', { key })).toMatchObject({ kvs: [expected] })
      expect(await ask(id, 'lease/keepalive', { ID: lease })).toMatchObject({ result: { TTL: '3600' } })
    }
    const db = await cluster.connect()
    await until('the side keys to be gone', async () => (await db.kv.count()) === 1)
    await ask('r2', 'lease/revoke', { ID: lease })
    expect(await db.kv.count()).toBe(0)
  },
)

test('etcd watches lose and repeat no event during a rolling upgrade', { timeout: 400_000 }, async () => {
  const cluster = await startRelease(PREVIOUS)
  await cluster.whole()
  const clients = cluster.replicas.map(({ address }) => new Etcd3({ hosts: address }))
  onTestFinished(() => clients.forEach((client) => client.close()))
  await until('the etcd API', () => clients[0]!.put('other').value('x').exec())
  const received = await Promise.all(
    clients.map(async (client) => {
      const events: string[] = []
      const watcher = await client.watch().key('counter').withPreviousKV().create()
      watcher.on('put', (kv, previous) => events.push(`${kv.mod_revision}: ${previous?.value ?? 0} to ${kv.value}`))
      watcher.on('error', (error) => events.push(error.message))
      return events
    }),
  )
  // The native client applies each write exactly once, so the expected events are known.
  const db = await cluster.connect()
  const written: string[] = []
  const load = new AbortController()
  onTestFinished(() => load.abort())
  const write = async () => {
    for (let n = 1; !load.signal.aborted; n++, await pause(10))
      written.push(`${(await db.kv.put('counter', String(n))).version}: ${n - 1} to ${n}`)
  }
  const untilReceived = (count: number) =>
    until(`${count} events`, () => received.every((events) => events.length >= count), 120_000)
  const upgrade = async () => {
    for (const id of ['c1', 'r1', 'r2']) {
      await untilReceived(written.length + 20)
      await cluster.upgrade(id, COMMAND)
      await cluster.whole()
    }
    await untilReceived(written.length + 20)
    load.abort()
  }

  await Promise.all([write(), upgrade()])
  await untilReceived(written.length)
  expect(received).toEqual([written, written])
})
