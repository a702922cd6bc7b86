// A process that hosts several groups: each answers for itself.
import { createServer } from 'node:http'
import { once } from 'node:events'
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { connectAdmin } from '@coppice/clerk'
import type { RunningReplica, StartReplicaOptions } from '@coppice/replica/server'
import { createLogger } from '@coppice/runtime/server'
import { startConfigServer } from '@coppice/server/configsvc'
import { startReplica } from '@coppice/server/replica'
import { vkvParts } from '@coppice/vkv/server'
import { expect, test } from 'vitest'
import { httpWayTo } from '../../../../packages/cli/src/base/http-way.ts'
import { operatorOf } from '../../../../packages/cli/src/base/operator.ts'
import { backupAt, targetAt } from '../../../../packages/server/src/backup/storage/backup-file.ts'
import { fetchBackup } from '../../../../packages/server/src/backup/take/fetch-backup.ts'
import { planBackup } from '../../../../packages/server/src/backup/take/plan-backup.ts'
import { settingsOf } from '../../../../packages/cli/src/base/settings.ts'
import { ServerEvents, type SeenEvent } from '../../../../packages/cli/src/events/server-events.ts'
import { freeAddress, until } from '../../../kit/index.mjs'
import { freshDir, onCleanup, readBackupHead } from '../support/stores.ts'

const logger = createLogger({ id: 'r1', role: 'replica', write: () => undefined })
const BACKUP_AT_MS = 1_000
const OK = 200

async function startCluster(): Promise<string> {
  const address = await freeAddress()
  const peers = [{ id: 'c1', address }]
  const server = await startConfigServer({ dataDir: freshDir(), id: 'c1', listen: address, peers, wanted: 1, logger })
  onCleanup(() => server.stop())
  return address
}

async function start(
  config: string,
  dataDir = freshDir(),
  extra: Partial<StartReplicaOptions> = {},
): Promise<RunningReplica> {
  const replica = await startReplica({
    ...vkvParts({}),
    dataDir,
    id: 'r1',
    group: 'main',
    listen: '127.0.0.1:0',
    configServers: [{ id: 'c1', address: config }],
    logger,
    supervisor: { by: 'server', backupAtMs: () => BACKUP_AT_MS },
    createGroup: () => Promise.resolve({ ...vkvParts({}), logger }),
    ...extra,
  })
  onCleanup(() => replica.stop())
  return replica
}

async function host(address: string, group: string): Promise<void> {
  const headers = { 'content-type': 'application/json' }
  const asked = await fetch(`http://${address}/groups/host`, {
    method: 'POST',
    headers,
    body: JSON.stringify({ group }),
  })
  expect([asked.status, await asked.text()]).toEqual([OK, `{"group":"${group}"}\n`])
}

async function untilFormed(config: string, group: string): Promise<void> {
  const admin = connectAdmin([config], { group, timeout: '30s' })
  onCleanup(() => admin.close())
  await until(`${group} formed`, async () => (await admin.getGroup()).state.members.length === 1)
}

test('a hosted group answers, and a request for another group is refused', async () => {
  const config = await startCluster()
  const { address } = await start(config)
  await host(address, 'orders')
  const ask = async (path: string): Promise<[number, string]> => {
    const answer = await fetch(`http://${address}${path}`)
    return [answer.status, await answer.text()]
  }
  for (const path of ['/backup', '/events', '/history', '/readyz', '/page/past?span=1000'])
    expect(await ask(`${path}${path.includes('?') ? '&' : '?'}group=nix`)).toEqual([
      404,
      'r1 does not host group nix\n',
    ])
  expect(await ask('/livez?group=nix')).toEqual([OK, 'ok\n'])
  const eventsOf = async (group: string): Promise<readonly SeenEvent[]> => {
    const way = await httpWayTo(settingsOf({ group }, {}))
    return new ServerEvents({ id: 'r1', kind: 'replica', address, zone: null }, way).next()
  }
  await expect(eventsOf('nix')).rejects.toThrow('r1 does not host group nix')
  expect(await eventsOf('orders')).toBeInstanceOf(Array)
  const ages = async (group: string): Promise<boolean> =>
    (await ask(`/metrics?group=${group}`))[1].includes('coppice_backup_age_seconds')
  // The process keeps backups of its first group alone.
  expect([await ages('main'), await ages('orders')]).toEqual([true, false])
})

test('the store of a group whose group.json is lost is moved aside, and not deleted', async () => {
  const [config, dataDir] = [await startCluster(), freshDir()]
  const replica = await start(config, dataDir)
  await host(replica.address, 'orders')
  await untilFormed(config, 'orders')
  await replica.stop()
  rmSync(join(dataDir, 'groups/orders/group.json'))
  await host((await start(config, dataDir, { listen: replica.address })).address, 'orders')
  const [moved] = readdirSync(join(dataDir, 'removed-groups'))
  expect(readdirSync(join(dataDir, 'removed-groups', moved!))).toContain('replica.lmdb')
})

test('a backup is of the named group, and an unknown group is refused', async () => {
  const config = await startCluster()
  const { address } = await start(config)
  await host(address, 'orders')
  await untilFormed(config, 'orders')
  await untilFormed(config, 'main')
  const path = join(freshDir(), 'a.backup')
  const operator = operatorOf(settingsOf({ group: 'orders', config }, {}))
  const plan = await planBackup(operator, { oneGroup: true, withCaKey: false })
  const fetchFrom = (from: string): Promise<unknown> => {
    const sources = new Map([['orders', { ...plan.sources.get('orders')!, addresses: [from] }]])
    return fetchBackup(
      operator,
      { ...plan, sources },
      () => targetAt(path),
      () => undefined,
      false,
      new AbortController().signal,
    )
  }
  expect(plan.sources.get('orders')?.addresses).toEqual([address])
  expect(await fetchFrom(address)).toMatchObject({ heads: [{ group: 'orders' }] })
  expect(await readBackupHead(backupAt(path))).toMatchObject({ group: 'orders', from: 'r1' })
  // A proxy that drops the query returns the wrong group.
  const proxy = createServer((_, response) => {
    void fetch(`http://${address}/backup`).then(async (main) => response.end(Buffer.from(await main.arrayBuffer())))
  }).listen(0, '127.0.0.1')
  await once(proxy, 'listening')
  onCleanup(() => void proxy.close())
  const { port } = proxy.address() as { port: number }
  await expect(fetchFrom(`127.0.0.1:${port}`)).rejects.toThrow(
    'the replica returned group main, not orders; select the group with --group',
  )
})

test('a group with a damaged file does not stop the others, and starts when it is repaired', async () => {
  const config = await startCluster()
  const dataDir = freshDir()
  const file = join(dataDir, 'groups', 'orders', 'group.json')
  mkdirSync(dirname(file), { recursive: true })
  writeFileSync(file, '{"format":1,')
  const { address } = await start(config, dataDir)
  await untilFormed(config, 'main')
  const groups = async (): Promise<unknown> => (await fetch(`http://${address}/groups`)).json()
  expect(await groups()).toEqual([
    { group: 'main' },
    { group: 'orders', problem: `${file} is damaged: the content is not JSON` },
  ])
  const headers = { 'content-type': 'application/json' }
  const asked = { method: 'POST', headers, body: '{"group":"orders"}' }
  const refused = await fetch(`http://${address}/groups/host`, asked)
  expect([refused.status, await refused.text()]).toEqual([
    409,
    `r1 already hosts group orders, but ${file} is damaged: the content is not JSON\n`,
  ])
  writeFileSync(file, '{"format":1,"wanted":1}')
  await untilFormed(config, 'orders')
  expect(await groups()).toEqual([{ group: 'main' }, { group: 'orders', wanted: 1 }])
})

test('an additional group that is still loading delays nothing, and is abandoned at a stop', async () => {
  const config = await startCluster()
  const dataDir = freshDir()
  const before = await start(config, dataDir)
  await host(before.address, 'orders')
  await untilFormed(config, 'orders')
  await before.stop()
  // Its disk gives nothing until it is told to.
  let release = (): void => undefined
  const released = new Promise<void>((resolve) => (release = resolve))
  const storage: StartReplicaOptions['storage'] = (opened) => {
    const { recover } = opened
    if (opened.path.includes('orders'))
      opened.recover = async (...asked) => {
        await released
        return recover.apply(opened, asked)
      }
    return opened
  }
  const loading = await start(config, dataDir, { storage })
  const groups = await (await fetch(`http://${loading.address}/groups`)).json()
  expect(groups).toEqual([{ group: 'main' }, { group: 'orders', problem: 'it is being started' }])
  await loading.leave(1)
  const stopped = loading.stop()
  release()
  await stopped
  expect(await loading.stopped).toEqual({ exitCode: 0, reason: 'stopped' })
  // Both directories are free.
  const { address } = await start(config, dataDir)
  await until('orders running', async () => {
    const groups = (await (await fetch(`http://${address}/groups`)).json()) as { problem?: string }[]
    return groups.length === 2 && groups.every(({ problem }) => problem === undefined)
  })
})
