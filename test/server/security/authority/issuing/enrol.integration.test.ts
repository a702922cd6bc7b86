// How machines get certificates from a config server: the secret, the names, and whom they tell it.
import { Authority, enrol } from '@coppice/server/authority'
import { Credentials } from '@coppice/runtime'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { equip, newDataDir, TestCluster } from '../kit.ts'

const BOTH = [
  { role: 'config', hosts: ['127.0.0.1'] },
  { role: 'replica', hosts: ['127.0.0.1'] },
] as const

test('a host with the join line gets ids and certificates', async () => {
  const cluster = await TestCluster.start()
  const dir = newDataDir()
  const { line } = cluster
  const first = await enrol(line, BOTH, (id) => join(dir, id))
  const second = await enrol(line, BOTH, (id) => join(dir, id))
  expect([first.ids, second.ids]).toEqual([
    ['c2', 'r2'],
    ['c3', 'r3'],
  ])
  expect(first.configServers).toEqual([{ id: 'c1', address: cluster.addresses[0] }])
  const { name, authMode, rootFingerprints } = Credentials.open(join(dir, 'r2'))!
  expect({ name, authMode, rootFingerprints }).toEqual({
    name: { cluster: 'shop', role: 'replica', id: 'r2' },
    authMode: 'closed',
    rootFingerprints: line.ca,
  })
})

test('a joining host sends nothing to a server of another CA', async () => {
  const cluster = await TestCluster.start()
  const other = await TestCluster.start()
  const line = { ...cluster.line, configServers: other.addresses }
  await expect(enrol(line, BOTH, newDataDir)).rejects.toThrow('from a CA that is not trusted here')
  expect(other.uses.size).toBe(0)
})

test('a joining host sends nothing to a replica that poses as a config server', async () => {
  const cluster = await TestCluster.start()
  const authority = await Authority.open(cluster.configServers[0]!.dataDir)
  const { listener } = await cluster.run(await equip(authority, { role: 'replica', id: 'r9' }))
  const line = { ...cluster.line, configServers: [listener.address] }
  await expect(enrol(line, BOTH, newDataDir)).rejects.toThrow('does not have a config server certificate')
})

test('a joining host is told that its secret is wrong', async () => {
  const cluster = await TestCluster.start()
  const line = { ...cluster.line, secret: 'join-other' }
  await expect(enrol(line, BOTH, newDataDir)).rejects.toThrow(`${cluster.addresses[0]}: there is no such join secret`)
})

test('new servers adopt the authentication mode of the cluster', async () => {
  const cluster = await TestCluster.start()
  cluster.configServers[0]!.credentials.setAuthMode('both')
  const dir = newDataDir()
  await enrol(cluster.line, BOTH, (id) => join(dir, id))
  expect(Credentials.open(join(dir, 'r2'))!.authMode).toBe('both')
})

test.each(['lostAnswers', 'cutAnswers'] as const)('a retried enrolment counts as one use (%s)', async (how) => {
  const cluster = await TestCluster.start()
  cluster[how] = 1
  expect((await enrol(cluster.line, BOTH, newDataDir)).ids).toEqual(['c2', 'r2'])
  expect(cluster.uses.size).toBe(1)
})

test('a joining host does not get ids that are taken', async () => {
  const cluster = await TestCluster.start()
  const { ids } = await enrol(cluster.line, BOTH, newDataDir)
  cluster.uses.clear()
  expect(ids).toEqual(['c2', 'r2'])
  cluster.others.push('c2', 'r2')
  expect((await enrol(cluster.line, BOTH, newDataDir)).ids).toEqual(['c1002', 'r1002'])
})
