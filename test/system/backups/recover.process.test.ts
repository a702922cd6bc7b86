// `coppice recover` for servers that were started one by one: its refusals, and its claims about a stale survivor.
import { once } from 'node:events'
import { lstatSync, readdirSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { parseHostPort, successorId } from '@coppice/protocol'
import { readSuccession, writeSuccession } from '@coppice/runtime/server'
import { finishRecovery, planRecovery, prepareRecovery } from '@coppice/server/internal/backup/operations'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { COMMAND, runCommand, runNode } from '../../kit/command.mjs'
import type { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'
import { KILL_AT } from '../support/interrupt.ts'

let cluster: Cluster
let config: Host
let [member, former, spare] = [] as unknown as [Host, Host, Host]
const recover = (replica: Host, ...flags: string[]) =>
  runCommand(['recover', config.dataDir, replica.dataDir, ...flags])

beforeAll(async () => {
  cluster = await Cluster.start({ replicas: 5 })
  config = cluster.configServers[0]!
  const db = await cluster.connect()
  await db.kv.put('early', '1')
  former = cluster.byId((await cluster.settled()).members[2]!)
  await former.kill()
  // A spare takes its place.
  await cluster.settled()
  await db.kv.put('late', '2')
  const { epoch, members, spares } = await cluster.settled()
  member = cluster.byId(members[1]!)
  spare = cluster.byId(spares[0]!)
  // The recovery reads the newest epoch from this server, which need not have been in the quorum that chose it.
  await until('the epoch at c1', async () => (await cluster.admin.status(config.address, 'config')).epoch >= epoch)
  await db.close()
}, 300_000)
afterAll(async () => {
  await cluster?.stop()
})

test('recover changes nothing while the servers run or a quorum answers', async () => {
  expect(await recover(former, '--yes')).toMatchObject({ code: 4, err: expect.stringContaining('stop the servers') })
  await config.kill()
  expect(await recover(former, '--yes')).toMatchObject({ code: 4, err: expect.stringContaining('still form a quorum') })
})

test('recover claims no more than a spare or a former member has', async () => {
  await Promise.all(cluster.configServers.map((server) => server.kill()))
  await Promise.all(cluster.replicas.map((server) => server.kill()))
  expect(await recover(spare, '--yes')).toMatchObject({ code: 4, err: expect.stringContaining('holds no data') })
  const refused = await recover(former, '--yes')
  expect(refused).toMatchObject({ code: 4, err: expect.stringMatching(/INCOMPLETE.*--allow-data-loss/s) })
  // Any write changes one of these times.
  const times = () =>
    [config, former].flatMap(({ dataDir }) =>
      ['.', ...readdirSync(dataDir, { recursive: true, encoding: 'utf8' })].map(
        (name) => `${name} ${lstatSync(join(dataDir, name), { bigint: true }).ctimeNs}`,
      ),
    )
  const before = times()
  const plan = JSON.parse((await recover(former, '--dry-run', '-o', 'json')).out)
  expect(times()).toEqual(before)
  expect(plan).toMatchObject({ lossless: false, groups: [{ group: 'main', standing: 'former' }] })
  expect(await recover(member)).toMatchObject({ code: 2, err: expect.stringContaining('add --yes') })
})

test('a recovery that was interrupted before its commit is never completed by a later command', async () => {
  const survivor = { configDir: config.dataDir, replicaDir: member.dataDir }
  await prepareRecovery(await planRecovery(survivor), {})
  // This leaves the staged files and the journal, as a kill just before the commit does.
  rmSync(join(member.dataDir, 'FENCED'))
  expect(await recover(member)).toMatchObject({ code: 2, err: expect.stringContaining('add --yes') })
})

test('an interrupted recovery blocks the servers, and the next run completes it unless the cluster has gone on', async () => {
  const survivor = { configDir: config.dataDir, replicaDir: member.dataDir }
  const reports = [{ clusterId: 'earlier', id: 'r9', address: '127.0.0.1:1', writes: 3, isDismissed: false }]
  writeSuccession(config.dataDir, { reports })
  const plan = await planRecovery(survivor)
  await prepareRecovery(plan, {})
  const killed = ['--require', KILL_AT, COMMAND, 'recover', config.dataDir, member.dataDir]
  expect(await runNode(killed, { env: { KILL_AT: join(member.dataDir, 'replica.lmdb') } })).toMatchObject({
    code: null,
  })
  const halfExport = await runCommand(['recover', '--export', `${member.dataDir}-writes`, '--data', member.dataDir])
  expect(halfExport).toMatchObject({ code: 4, err: expect.stringContaining('has moved part of the data') })
  const interrupted = finishRecovery(survivor, () => Promise.reject(new Error('power cut')))
  await expect(interrupted).rejects.toThrow('power cut')
  const start = ['server', 'replica', '--id', member.id, '--listen', member.address, '--data', member.dataDir]
  const blocked = await runCommand([...start, '--config', `${config.id}=${config.address}`])
  expect(blocked).toMatchObject({ code: 1, err: expect.stringContaining('a recovery was interrupted') })

  const others = cluster.configServers.slice(1)
  await Promise.all(others.map((server) => server.start()))
  expect(await recover(member, '--yes')).toMatchObject({ code: 4, err: expect.stringContaining('has continued') })
  await Promise.all(others.map((server) => server.kill()))

  // This stands in for a cluster that was recovered on another host in the meantime.
  const answer = JSON.stringify({ clusterId: successorId(plan.clusterId, Date.now(), 0), notices: [] })
  const rebuilt = createServer((_, response) => response.end(answer))
  await once(rebuilt.listen(parseHostPort(others[0]!.address)!), 'listening')
  const outdated = await recover(member, '--yes')
  await once(rebuilt.close(), 'close')
  expect(outdated).toMatchObject({ code: 4, err: expect.stringContaining('recovered or restored on another host') })

  expect(await recover(member)).toMatchObject({ code: 0, err: expect.stringContaining('cannot know whether') })
  expect(readSuccession(config.dataDir).reports).toEqual(reports)
  expect(readdirSync(member.dataDir).filter((name) => name.startsWith('before-recovery'))).toHaveLength(1)
  await Promise.all([config.start(), member.start()])
  const get = await runCommand(['kv', 'get', 'late', '--config', config.address, '--timeout', '60s'])
  expect(get.out.trim()).toBe('2')
})

test('the old config servers do not form a quorum again, and stay fenced', async () => {
  const old = cluster.configServers.slice(1)
  const peers = cluster.configServers.map(({ id, address }) => `${id}=${address}`).join()
  const startAll = () =>
    Promise.all(
      old.map(({ id, address, dataDir }) =>
        runCommand(['server', 'configsvc', '--id', id, '--listen', address, '--peers', peers, '--data', dataDir]),
      ),
    )
  const fenced = { code: 1, err: expect.stringContaining('is fenced') }
  expect(await startAll()).toMatchObject([fenced, fenced])
  await config.kill()
  expect(await startAll()).toMatchObject([fenced, fenced])
})

test('an old replica that has nothing newer than the survivor says so when it is fenced', async () => {
  await config.start()
  await former.start().catch(() => undefined)
  expect(await former.ending).toMatchObject({ code: 1 })
  expect(await runCommand(['doctor', '--data', former.dataDir])).toMatchObject({
    code: 4,
    out: expect.stringContaining('It holds no acknowledged write that the new cluster lacks'),
  })
  const renamed = await runCommand(['reset-cluster-id', '--as', 'other-1700000000', former.dataDir])
  expect(renamed).toMatchObject({ code: 4, err: expect.stringContaining('is fenced') })
})
