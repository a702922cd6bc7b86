// The metrics that a replica exports under etcd's names.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { withEtcdApi } from '@coppice/etcd-api'
import { createLogger } from '@coppice/runtime/server'
import { startConfigServer } from '@coppice/server/configsvc'
import { startReplica } from '@coppice/server/replica'
import { vkvParts } from '@coppice/vkv/server'
import { expect, onTestFinished, test } from 'vitest'
import { freeAddress, until } from '../../kit/index.mjs'
import { b64, grpcClient, jsonClient } from '../../oracles/etcd/clients.mjs'

async function scrape(address: string): Promise<Record<string, number>> {
  const text = await (await fetch(`http://${address}/metrics`)).text()
  return Object.fromEntries(
    [...text.matchAll(/^((?:etcd|grpc)_\S+) (.+)$/gm)].map(([, name, value]) => [name, Number(value)]),
  )
}

test("etcd's metrics follow the calls, the size and the leader, and need the setting", async () => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-metrics-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const common = (id: string) => ({
    id,
    dataDir: join(dir, id),
    logger: createLogger({ id, role: 'replica', level: 'silent' }),
  })
  const configServers = [{ id: 'c1', address: await freeAddress() }]
  const config = await startConfigServer({
    ...common('c1'),
    listen: configServers[0]!.address,
    peers: configServers,
    wanted: 2,
  })
  const start = (id: string, options: object) =>
    startReplica({
      ...common(id),
      ...withEtcdApi(vkvParts({}), options),
      listen: '127.0.0.1:0',
      group: 'main',
      configServers,
    })
  const [shown, other] = await Promise.all([start('r1', { etcdMetrics: true }), start('r2', {})])
  onTestFinished(async () => {
    for (const server of [shown, other, config]) await server.stop()
  })
  const [json, grpc, ofOther] = [jsonClient(shown.address), grpcClient(shown.address), jsonClient(other.address)]
  onTestFinished(() => [json, grpc, ofOther].forEach((client) => client.close()))
  const untilValue = (name: string, value: number) =>
    until(`${name} ${value}`, async () => (await scrape(shown.address))[name] === value)

  await untilValue('etcd_server_has_leader', 1)
  for (const client of [json, grpc]) for (const lease of [0, 0, 7]) await client.call('put', { key: b64('a'), lease })
  const { dbSize, header } = await json.call('status', {})
  const values = await scrape(shown.address)
  const put = 'grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"'
  expect(values).toMatchObject({
    [`grpc_server_started_total{${put}}`]: 6,
    [`grpc_server_handled_total{grpc_code="OK",${put}}`]: 4,
    [`grpc_server_handled_total{grpc_code="NotFound",${put}}`]: 2,
    [`grpc_server_handling_seconds_count{${put}}`]: 6,
    etcd_mvcc_db_total_size_in_bytes: Number(dbSize),
  })
  expect(values['etcd_server_quota_backend_bytes']).toBeGreaterThan(Number(dbSize))
  expect(values['etcd_disk_wal_fsync_duration_seconds_count']).toBeGreaterThan(0)
  expect(await scrape(other.address)).toEqual({})
  const manual = readFileSync(new URL('../../../docs/reference/etcd.md', import.meta.url), 'utf8')
  const names = new Set(Object.keys(values).map((name) => name.replace(/(_bucket|_sum|_count)?(\{.*)?$/, '')))
  expect([...names].sort()).toEqual(manual.match(/(?<=^\| `)(etcd|grpc)_\w+/gm)!.sort())

  await ofOther.call('moveLeader', { targetID: header.member_id })
  await untilValue('etcd_server_is_leader', 1)
  const changes = (await scrape(shown.address))['etcd_server_leader_changes_seen_total']!
  await json.call('moveLeader', { targetID: (await ofOther.call('status', {})).header.member_id })
  await untilValue('etcd_server_leader_changes_seen_total', changes + 1)
  await untilValue('etcd_server_is_leader', 0)
  await other.stop()
  await untilValue('etcd_server_has_leader', 0)
}, 90_000)
