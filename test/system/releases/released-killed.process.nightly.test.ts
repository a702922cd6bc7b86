// Three replicas of a release are killed under load, so that their logs have different tails. Today's servers open them
// together, have every acknowledged write, and go on in the newest format.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { pathToFileURL } from 'node:url'
import { nodeBytes } from '@coppice/runtime'
import type { Db } from '@coppice/vkv'
import { KvMachine } from '@coppice/vkv/core'
import { expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand, runNode } from '../../kit/command.mjs'
import { pause, until } from '../../kit/index.mjs'
import { shop } from '../../released/0.2.0/shop-2.mjs'
import { RELEASES } from '../../released/archive.mjs'
import { REPOSITORY } from '../support/foreign-project.ts'
import { install } from '../support/released-packages.ts'

/** The kinds of writes in released-load.mjs. */
const OF_ALL = ['keys', 'condition', 'large', 'transaction', 'session', 'idempotent', 'lock']
const AFTER_THE_FIRST = ['increment', 'merge', 'etcd', 'machine']
const FROM_0_11 = ['job', 'step']
const WRITES_OF_EACH_KIND = 30

/** Resolves with the number of acknowledged writes of each kind, after all servers have been killed. */
async function killUnderLoad(cluster: Cluster, project: string, kinds: string[]): Promise<Map<string, number>> {
  cpSync(new URL('released-load.mjs', import.meta.url), join(project, 'load.mjs'))
  const [primary, backup] = await cluster.members()
  const where = [cluster.addresses[0]!, primary!.address, pathToFileURL(join(project, 'shop.mjs')).href]
  const load = spawn(process.execPath, [join(project, 'load.mjs'), ...where, ...kinds])
  const ended = once(load, 'close')
  onTestFinished(() => void load.kill('SIGKILL'))
  const counts = new Map(kinds.map((kind) => [kind, 0]))
  let errors = ''
  load.stderr.on('data', (text) => (errors += text))
  createInterface({ input: load.stdout }).on('line', (line) =>
    counts.set(line.split(' ')[0]!, Number(line.split(' ')[1])),
  )
  const isEnough = () => [...counts.values()].every((count) => count >= WRITES_OF_EACH_KIND)
  await until('writes of each kind', () => isEnough() || load.exitCode !== null, 120_000)
  expect(load.exitCode, errors).toBeNull()
  // The other two replicas log the writes that are under way, and this one does not.
  backup!.signal('SIGSTOP')
  await pause(100)
  await Promise.all(cluster.processes.map((server) => server.kill()))
  load.kill('SIGKILL')
  await ended
  return counts
}

/** The number of writes of a kind that the cluster has applied. */
async function appliedOf(kind: string, db: Db, cluster: Cluster): Promise<number> {
  switch (kind) {
    case 'keys': {
      const count = await db.kv.count({ prefix: 'keys/' })
      const numbers = Array.from({ length: count }, (_, i) => String(i + 1))
      expect(await db.kv.getMany(numbers.map((n) => `keys/${n}`))).toEqual(numbers)
      return count
    }
    case 'transaction': {
      const [a, b] = await db.kv.getMany(['pair/a', 'pair/b'])
      expect(a).toBe(b)
      return Number(a)
    }
    case 'etcd': {
      const request = { method: 'POST', body: JSON.stringify({ key: btoa('etcd') }), headers: { connection: 'close' } }
      const response = await fetch(`http://${(await cluster.primary()).address}/v3/kv/range`, request)
      const [{ value, version }] = JSON.parse(await response.text()).kvs
      expect(atob(value)).toBe(version)
      return Number(version)
    }
    case 'job': {
      // Each job is waiting, running or completed, and a completion has counted it.
      const { ready, delayed, running, dead } = await db.queue('jobs').counts()
      expect(dead).toBe(0)
      return ready + delayed + running + Number((await db.kv.get('completed')) ?? 0)
    }
    case 'machine':
      return (await (await cluster.connect({ group: 'shop' })).machine(shop).state()).sold
    default:
      return Number(await db.kv.get(kind))
  }
}

async function expectKilledClusterOpens(release: string): Promise<void> {
  const scratch = realpathSync(mkdtempSync(join(tmpdir(), 'coppice-released-killed-')))
  onTestFinished(() => rmSync(scratch, { recursive: true, force: true }))
  const [project, today] = [join(scratch, 'released'), join(scratch, 'today')]
  const released = await install(project, release)
  mkdirSync(today)
  symlinkSync(join(REPOSITORY, 'node_modules'), join(today, 'node_modules'), 'junction')
  for (const dir of [project, today]) cpSync(join(REPOSITORY, 'test/released/0.2.0/shop-2.mjs'), join(dir, 'shop.mjs'))
  const hasGroups = release !== '0.1.0'
  const [kinds, groups] = hasGroups
    ? [
        [...OF_ALL, ...AFTER_THE_FIRST, ...(RELEASES.indexOf(release) >= RELEASES.indexOf('0.11.0') ? FROM_0_11 : [])],
        ['main', 'shop'],
      ]
    : [OF_ALL, ['main']]

  const replicaFlags = hasGroups ? ['--machines', project] : []
  const cluster = await Cluster.start({ configServers: 1, replicas: 3, replicaFlags, ...released })
  onTestFinished(() => cluster.stop())
  const config = ['--config', cluster.addresses.join(), '--timeout', '60s']
  if (hasGroups) {
    const create = [released.command, ...config, 'group', 'create', 'shop', '--machine', 'shop.mjs']
    expect(await runNode(create)).toMatchObject({ code: 0 })
  }
  const acknowledged = await killUnderLoad(cluster, project, kinds)

  if (hasGroups) for (const { args } of cluster.replicas) args[args.indexOf(project)] = today
  await cluster.restartAll()
  await cluster.whole()
  const db = await cluster.connect()
  const applied = new Map<string, number>()
  for (const [kind, count] of acknowledged) {
    applied.set(kind, await appliedOf(kind, db, cluster))
    expect([count, count + 1], kind).toContain(applied.get(kind))
  }
  const history = []
  for await (const { value } of db.kv.history('condition')) history.unshift(Number(value))
  expect(history).toEqual(Array.from({ length: applied.get('condition')! }, (_, i) => i + 1))
  await db.kv.put('idempotent', '1', { idempotencyKey: 'write-1' })
  expect(await appliedOf('idempotent', db, cluster)).toBe(applied.get('idempotent'))

  const newest = new KvMachine(nodeBytes).versions.at(-1)!
  await until(`the switch to ${newest}`, async () => (await runCommand(['status', ...config])).out.includes(newest))
  expect(await db.kv.increment('condition')).toMatchObject({ value: applied.get('condition')! + 1 })
  applied.set('condition', applied.get('condition')! + 1)
  if (hasGroups) {
    applied.set('machine', applied.get('machine')! + 1)
    expect(await (await cluster.connect({ group: 'shop' })).machine(shop).sell()).toBe(applied.get('machine'))
  }

  // This start replays the old entries, the switch and the new entries.
  await cluster.restartAll()
  await cluster.whole()
  const later = await cluster.connect()
  for (const [kind, count] of applied) expect(await appliedOf(kind, later, cluster), kind).toBe(count)
  for (const group of groups)
    await until('equal states', async () => (await runCommand(['verify', '--group', group, ...config])).code === 0)
  const events = cluster.processes.flatMap((server) => server.events.map(({ event }) => event))
  expect(events.filter((event) => /^(statesDiffer|historyForked|historyLost)$/.test(event))).toEqual([])
}

test.each(RELEASES)(
  'three replicas of %s that were killed under load have every acknowledged write',
  expectKilledClusterOpens,
  300_000,
)
