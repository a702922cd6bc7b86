// The JSON API of etcd stays available at every replica while a cluster of 7b201c16 is upgraded replica by replica.
import { spawn, type ChildProcess } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@coppice/vkv'
import { expect, onTestFinished, test } from 'vitest'
import { b64 } from '../../scripts/etcd/clients.mjs'
import { stop } from '../../scripts/etcd/servers.mjs'
import { unpackPackages } from '../released/archive.mjs'
import { withoutSettings } from './support/command.js'
import { freeAddress } from './support/ports.js'
import { COMMAND } from './support/server-process.js'
import { until } from './support/wait.js'

test('rollingUpgrade_keepsVersionsAndLeases_andRemovesTheSideKeys', { timeout: 400_000 }, async () => {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-etcd-upgrade-'))
  const released = join(unpackPackages(dir, '7b201c16'), '@coppice/cli/bin/coppice.js')
  const at = { c1: await freeAddress(), r1: await freeAddress(), r2: await freeAddress() }
  const running = new Map<string, ChildProcess>()
  onTestFinished(async () => {
    await Promise.all([...running.values()].map((child) => stop(child, 'SIGKILL')))
    rmSync(dir, { recursive: true, force: true })
  })
  const start = async (id: keyof typeof at, command: string) => {
    if (running.has(id)) await stop(running.get(id))
    const role = id === 'c1' ? ['configsvc', '--peers', `c1=${at.c1}`, '--wanted', '2'] : ['replica', '--config', at.c1]
    const args = [command, 'server', ...role, '--id', id, '--listen', at[id], '--data', join(dir, id)]
    running.set(id, spawn(process.execPath, args, { env: withoutSettings(), stdio: 'ignore' }))
  }
  const bothReady = async () => {
    for (const id of ['r1', 'r2'] as const)
      await until(`${id} ready`, async () => (await fetch(`http://${at[id]}/readyz`)).ok, 120_000)
  }
  const ask = async (id: keyof typeof at, path: string, body: object) => {
    const options = { method: 'POST', body: JSON.stringify(body), headers: { connection: 'close' } }
    return JSON.parse(await (await fetch(`http://${at[id]}/v3/${path}`, options)).text())
  }

  await Promise.all([start('c1', COMMAND), start('r1', released), start('r2', released)])
  await bothReady()
  const { ID: lease } = await ask('r1', 'lease/grant', { TTL: 3_600 })
  const key = b64('leader')
  const created = (await ask('r1', 'kv/put', { key, lease })).header.revision
  let version = 1
  for (const upgraded of ['r1', 'r2'] as const) {
    await start(upgraded, COMMAND)
    await bothReady()
    for (const id of ['r1', 'r2'] as const) {
      expect(await ask(id, 'kv/put', { key, lease })).toHaveProperty('header')
      const expected = { create_revision: created, version: String(++version), lease }
      expect(await ask(id, 'kv/range', { key })).toMatchObject({ kvs: [expected] })
      expect(await ask(id, 'lease/keepalive', { ID: lease })).toMatchObject({ result: { TTL: '3600' } })
    }
  }
  const db = await connect([at.c1], { timeout: '60s' })
  onTestFinished(() => db.close())
  await until('the side keys to be gone', async () => (await db.kv.count()) === 1)
  await ask('r2', 'lease/revoke', { ID: lease })
  expect(await db.kv.count()).toBe(0)
})
