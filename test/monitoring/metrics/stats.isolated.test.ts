// What servers count about themselves: calls, epochs and what these cost, and how their group stands.
import { startEmbedded, type EmbeddedCluster, type EmbeddedOptions } from '@coppice/embedded'
import type { ServerStats } from '@coppice/monitoring'
import type { ProcessStatus } from '@coppice/protocol'
import { afterEach, expect, test } from 'vitest'
import { completeStatus } from '../../kit/embedded.ts'
import { until } from '../../kit/index.mjs'

const open: EmbeddedCluster[] = []
/** Nobody is missed because the machine is busy. */
const PATIENT = { params: { failMs: 60_000 } }
afterEach(async () => {
  for (const cluster of open.splice(0)) await cluster.close()
})

async function started(options: EmbeddedOptions = {}): Promise<EmbeddedCluster> {
  const cluster = await startEmbedded({ listen: true, ...options })
  open.push(cluster)
  return cluster
}

async function ask(cluster: EmbeddedCluster, id: string, path: string): Promise<Response> {
  const reported = async () => (await cluster.status()).servers.find((s) => s.id === id)?.said
  const { address } = await until(`an answer of ${id}`, reported)
  const response = await fetch(`http://${address}${path}`)
  expect(response.status).toBe(200)
  return response
}

async function statsOf(cluster: EmbeddedCluster, id: string): Promise<ServerStats> {
  return (await (await ask(cluster, id, '/stats')).json()) as ServerStats
}

test('a replica counts calls by operation and outcome', async () => {
  const cluster = await started(PATIENT)
  const db = await cluster.connect()
  await db.kv.put('a', '1')
  await db.kv.put('b', '1')
  await db.kv.get('a')
  await db.withLock('l', async () => undefined)
  const { replica } = await statsOf(cluster, (await cluster.status()).primary)
  const { calls, operations, writes, fsyncs, lag, holds, ...rest } = replica!
  expect(operations).toMatchObject({ put: 2, acquire: 1, release: 1, delete: 0 })
  expect(calls.write.ok).toBeGreaterThanOrEqual(4)
  expect(calls.register.ok).toBeGreaterThanOrEqual(1)
  expect(writes.count).toBeGreaterThanOrEqual(5)
  expect(writes.buckets.reduce((a, b) => a + b)).toBe(writes.count)
  expect(fsyncs.count).toBeGreaterThan(0)
  expect(holds).toMatchObject({ keys: 2, locks: 0 })
  expect(rest).toMatchObject({ isPrimary: 1, isMember: 1, hasPrimary: 1, clerks: 1, watchers: 0 })
  const backup = await statsOf(cluster, Object.keys(lag)[0]!)
  expect(backup.replica).toMatchObject({ isMember: 1, isPrimary: 0, hasPrimary: 1, lag: {} })
})

test('the metrics are in the format of Prometheus, and contain no user-chosen name', async () => {
  const cluster = await started(PATIENT)
  const db = await cluster.connect()
  await db.kv.put('users/alice', 'secret')
  await db.withLock('orders', async () => undefined)
  const texts: string[] = []
  for (const id of cluster.ids) {
    const response = await ask(cluster, id, '/metrics')
    expect(response.headers.get('content-type')).toMatch(/^text\/plain; version=0.0.4/)
    texts.push(await response.text())
  }
  const all = texts.join('')
  for (const line of all.split('\n').filter((each) => each !== '' && !each.startsWith('#')))
    expect(line).toMatch(/^[a-z_]+\{(\w+="[^"]*",?)+\} [-+\w.]+$/)
  expect(all).not.toMatch(/alice|secret|orders/)
  expect(all).toMatch(/^coppice_operations_total\{operation="put",.*server="r\d",group="main"\} 1$/m)
  expect(all).toMatch(/^coppice_members\{group="main",state="serving",.*server="c1"\} [123]$/m)
  expect(all).toMatch(/^coppice_write_pause_seconds_bucket\{le="\+Inf",.*\} \d+$/m)
})

test('the config leader counts a failover once, with its pause', async () => {
  const cluster = await started({ spares: 1 })
  const { config, epochs, replica } = await statsOf(cluster, 'c1')
  expect(replica).toBeUndefined()
  expect(config).toMatchObject({ isLeader: 1, hasLeader: 1, groups: { main: { wanted: 3 } } })
  await cluster.crash((await cluster.status()).primary)
  const after = await until('failover with its pause', async () => {
    const { changes, writePauses } = (await statsOf(cluster, 'c1')).epochs!
    return changes.failover > epochs!.changes.failover && writePauses.sumMs > epochs!.writePauses.sumMs && writePauses
  })
  expect(after.buckets.reduce((a, b) => a + b)).toBe(after.count)
})

test('a replica is ready without a lease while all members answer, and is always live', async () => {
  const cluster = await started({ ...PATIENT, spares: 1 })
  const { servers, members, primary } = await completeStatus(cluster)
  const get = (id: string, path: string): Promise<Response> =>
    fetch(`http://${servers.find((s) => s.id === id)!.said!.address}${path}`)
  const stateOf = async (id: string, path: string): Promise<number> => (await get(id, path)).status
  const spare = cluster.ids.find((id) => id.startsWith('r') && !members.includes(id))!
  await until('lease', async () => (await stateOf(primary, '/readyz')) === 200)
  expect(await stateOf(spare, '/readyz')).toBe(503)
  // Nobody gives leases any more, and nobody takes a member's place.
  await cluster.crash('c1')
  await until('end of the lease', async () => {
    const { lease } = (await (await get(primary, '/status')).json()) as ProcessStatus
    return lease === 'none'
  })
  expect(await stateOf(primary, '/readyz')).toBe(200)
  await cluster.crash(members.find((id) => id !== primary)!)
  expect(await stateOf(primary, '/readyz')).toBe(503)
  for (const id of [primary, spare]) expect(await stateOf(id, '/livez')).toBe(200)
})
