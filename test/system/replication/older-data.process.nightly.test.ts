// A cluster returns to copies of its data directories. With only the replicas' directories, the group stays stopped and
// gives the remedy. With all directories and `reset-cluster-id`, it serves the older data, and refuses the clients that
// saw newer data.
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { type Ran, runCommand } from '../../kit/command.mjs'
import type { Host } from '../../kit/host.ts'
import { until, within } from '../../kit/index.mjs'
import { newsOf } from '../support/news.ts'

let backup: string
let cluster: Cluster

beforeEach(async () => {
  backup = mkdtempSync(join(tmpdir(), 'coppice-backup-'))
  cluster = await Cluster.start({ replicas: 2, wanted: 2 })
})
afterEach(async () => {
  await cluster?.stop()
  rmSync(backup, { recursive: true, force: true })
})

async function stop(servers: readonly Host[]): Promise<void> {
  await Promise.all(servers.map((server) => server.stop()))
}
async function stopAll(): Promise<void> {
  await stop(cluster.replicas)
  await stop(cluster.configServers)
}
async function start(servers: readonly Host[]): Promise<void> {
  await Promise.all(servers.map((server) => server.start()))
}
function restore(servers: readonly Host[]): void {
  for (const { id, dataDir } of servers) {
    rmSync(dataDir, { recursive: true })
    cpSync(join(backup, id), dataDir, { recursive: true })
  }
}
const NEW_ID = `second-life-${Math.floor(Date.now() / 1_000)}`
function restored(...directories: string[]): Promise<Ran> {
  return runCommand(['reset-cluster-id', '--as', NEW_ID, ...directories])
}

test('copies of all data directories are served again, and clients that saw newer data are refused', async () => {
  const before = await cluster.connect()
  await before.kv.put('a', 'old')
  await before.close()
  await stopAll()
  for (const { id, dataDir } of cluster.processes) cpSync(dataDir, join(backup, id), { recursive: true })

  await start(cluster.processes)
  const survivor = await cluster.connect()
  for (const key of ['a', 'b', 'c']) await survivor.kv.put(key, 'new')
  const session = await survivor.session({ ttl: '3s' })
  const watch = survivor.kv.watch('')
  await watch.ready
  const ended = newsOf(watch)
  await stop(cluster.replicas)

  restore(cluster.replicas)
  await start(cluster.replicas)
  const config = ['--config', cluster.addresses.join(',')]
  await until('advice', async () =>
    (await runCommand(['status', ...config])).out.includes('run "coppice reset-cluster-id"'),
  )
  await stopAll()

  restore(cluster.processes)
  const directories = cluster.processes.map(({ dataDir }) => dataDir)
  // Interrupted after the first, and repeated.
  expect(await restored(directories[0]!)).toMatchObject({ code: 0 })
  expect(await restored(...directories)).toMatchObject({ code: 0 })
  await start(cluster.processes)
  const fresh = await cluster.connect()
  expect(await fresh.kv.get('a')).toBe('old')
  expect(await fresh.kv.get('b')).toBeUndefined()
  await fresh.kv.put('b', 'second')

  const refused = { code: 'WRONG_CLUSTER' }
  expect(await within('end of the watch', ended)).toMatchObject(refused)
  await expect(survivor.kv.get('a')).rejects.toMatchObject(refused)
  await expect(survivor.kv.put('a', 'newer')).rejects.toMatchObject({ ...refused, outcome: 'not-applied' })
  await until('end of the session', () => session.signal.aborted)
  expect(await fresh.kv.get('a')).toBe('old')
})

test('when all members have older data and one returns with newer data, the other copies it without an operator', async () => {
  const [first, second] = cluster.replicas as [Host, Host]
  const config = ['--config', cluster.addresses.join(',')]
  const printed = (message: RegExp): Promise<RegExpExecArray> =>
    until('advice', async () => message.exec((await runCommand(['status', ...config])).out) ?? undefined)
  await stopAll()
  for (const { id, dataDir } of cluster.replicas) cpSync(dataDir, join(backup, id), { recursive: true })
  await start(cluster.processes)
  await (await cluster.connect()).kv.put('a', 'newest')
  await stopAll()
  const newer = join(backup, 'newer')
  cpSync(second.dataDir, newer, { recursive: true })
  restore([first, second])
  await start(cluster.processes)
  await printed(/Start at least one member with its newer data directory/)

  await second.stop()
  rmSync(second.dataDir, { recursive: true })
  cpSync(newer, second.dataDir, { recursive: true })
  await second.start()
  await cluster.whole(['r2', 'r1'])
  expect(await (await cluster.connect()).kv.get('a')).toBe('newest')
})
