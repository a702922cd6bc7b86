// The clients and groups inside a replica's process, when the config server on its command line is gone.
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand } from '../../kit/command.mjs'

let cluster: Cluster
beforeAll(async () => {
  cluster = await Cluster.start({ configServers: 1, replicas: 1, wanted: 1 })
})
afterAll(() => cluster.stop())

test('a group is created after the configured config server has been replaced', async () => {
  const { id, address } = await cluster.joinConfigServer('c2', cluster.addresses)
  expect(await cluster.admin.changeConfigServers({ add: { id, address }, remove: null }, 'add')).toMatchObject({
    ok: true,
  })
  await cluster.view()
  expect(await cluster.admin.changeConfigServers({ add: null, remove: 'c1' }, 'remove')).toMatchObject({ ok: true })
  await cluster.byId('c1').kill()
  expect(await runCommand(['group', 'create', 'late', '--config', address])).toMatchObject({ code: 0 })
  expect(await runCommand(['kv', 'put', 'k', 'v', '--group', 'late', '--config', address])).toMatchObject({ code: 0 })
})

test('the etcd API serves its first request while no config server runs', async () => {
  await cluster.byId('c2').kill()
  const call = async (method: string, body: object): Promise<unknown> => {
    const request = { method: 'POST', body: JSON.stringify(body) }
    return (await fetch(`http://${cluster.byId('r1').address}/v3/kv/${method}`, request)).json()
  }
  const pair = { key: btoa('k'), value: btoa('v') }
  expect(await call('put', pair)).toHaveProperty('header')
  expect(await call('range', { key: pair.key })).toMatchObject({ kvs: [pair] })
})
