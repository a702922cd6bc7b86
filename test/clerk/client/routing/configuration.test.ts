// How a clerk finds its cluster: rotation over config servers, new servers and addresses, refusals
// by name.
import { expect, test } from 'vitest'
import { FakeCluster, bytesOf, errorOf } from '../../support/fake-cluster.ts'

test('a clerk becomes ready with one running config server of three', async () => {
  const cluster = new FakeCluster()
  cluster.network.servers.delete('c1:1')
  cluster.network.silent.add('c2:1')
  for (let i = 0; i < 6; i++) {
    const clerk = cluster.newClerk()
    await cluster.time.until(clerk.ready(), 1_500)
    await clerk.close()
  }
})

test('a clerk follows new config servers and addresses', async () => {
  const cluster = new FakeCluster()
  const clerk = cluster.newClerk()
  await cluster.time.until(clerk.submit(bytesOf('a')))
  const { configServers, servers, version } = cluster.configuration
  // r1 moves to another address, and the config servers to others.
  cluster.configuration = {
    ...cluster.configuration,
    version: version + 1,
    configServers: configServers.map((s) => ({ ...s, address: `new-${s.address}` })),
    servers: servers.map((s) => (s.id === 'r1' ? { ...s, address: 'r1:2' } : s)),
  }
  const primary = cluster.network.servers.get('r1:1')!
  cluster.network.kill('r1:1')
  cluster.network.servers.set('r1:2', primary)
  await cluster.time.until(clerk.submit(bytesOf('b')))
  expect(cluster.network.dials).toContain('r1:2')
  for (const address of cluster.configAddresses) {
    cluster.network.kill(address)
    cluster.startConfig(`new-${address}`)
  }
  cluster.elect(['r2', 'r3'])
  await cluster.time.until(clerk.submit(bytesOf('c')))
  await cluster.time.run(1_000)
  expect(clerk.configuration?.epoch).toBe(2)
  await clerk.close()
})

test('a clerk learns from a replica that all config servers were replaced', async () => {
  const cluster = new FakeCluster()
  const clerk = cluster.newClerk()
  await cluster.time.until(clerk.submit(bytesOf('a')))
  await cluster.time.run(1_000)
  const { configServers, version } = cluster.configuration
  // Nothing made the clerk ask while this happened; the replicas heard of it.
  cluster.configuration = {
    ...cluster.configuration,
    version: version + 1,
    configServers: configServers.map((s) => ({ ...s, id: `new-${s.id}`, address: `new-${s.address}` })),
  }
  for (const address of cluster.configAddresses) {
    cluster.network.kill(address)
    cluster.startConfig(`new-${address}`)
  }
  cluster.killPrimary()
  await cluster.time.run(3_000)
  cluster.elect(['r2', 'r3'])
  await cluster.time.until(clerk.submit(bytesOf('b')), 5_000)
  expect(cluster.receivedOf('getConfig', 'r2').length).toBeGreaterThan(0)
  expect(clerk.configuration?.configServers[0]?.address).toBe('new-c1:1')
  await clerk.close()
})

test('members are dialed before they are needed', async () => {
  const cluster = new FakeCluster()
  const clerk = cluster.newClerk()
  await cluster.time.until(clerk.ready())
  await cluster.time.run(10)
  expect(cluster.network.dials.filter((a) => a.startsWith('r')).sort()).toEqual(['r1:1', 'r2:1', 'r3:1'])
  await clerk.close()
})

test.each([
  ['PROTOCOL_VERSION', 'PROTOCOL_VERSION'],
  ['WRONG_CLUSTER', 'WRONG_CLUSTER'],
])('a refusal with %s by all config servers fails calls at once with that code', async (refusal, code) => {
  const cluster = new FakeCluster()
  for (const address of cluster.configAddresses) cluster.network.refusals.set(address, refusal)
  const clerk = cluster.newClerk()
  const began = cluster.time.now
  const error = await cluster.time.until(errorOf(clerk.submit(bytesOf('a'))))
  expect(error).toMatchObject({ code, outcome: 'not-applied', retryable: false })
  expect(error.message).toContain('c2:1')
  expect(cluster.time.now - began).toBeLessThan(1_000)
  await clerk.close()
})

test('another cluster at all addresses ends calls and watches', async () => {
  const cluster = new FakeCluster()
  const clerk = cluster.newClerk()
  await cluster.time.until(clerk.submit(bytesOf('a')))
  const ended = new Promise<unknown>((end) => {
    clerk.watch({ stream: 0, topic: bytesOf('t'), exact: false }, { changes: () => undefined, end })
  })
  await cluster.time.run(100)
  const { network } = cluster
  const addresses = [...network.servers.keys()]
  const spared = addresses.find((address) => address.startsWith('r3'))!
  for (const address of addresses) if (address !== spared) network.refusals.set(address, 'WRONG_CLUSTER')
  for (const link of [...network.links]) link.break('connection reset')
  // One member may still belong to the cluster that it knew.
  const waits = errorOf(clerk.submit(bytesOf('b'), { timeoutMs: 2_000 }))
  expect(await cluster.time.until(waits)).toMatchObject({ message: expect.stringContaining('within 2000 ms') })
  network.refusals.set(spared, 'WRONG_CLUSTER')
  for (const link of [...network.links]) link.break('connection reset')
  const began = cluster.time.now
  const error = await cluster.time.until(errorOf(clerk.submit(bytesOf('c'))))
  expect(error).toMatchObject({ code: 'WRONG_CLUSTER', outcome: 'not-applied', retryable: false })
  expect(await cluster.time.until(ended)).toMatchObject({ code: 'WRONG_CLUSTER' })
  expect(cluster.time.now - began).toBeLessThan(3_000)
  await clerk.close()
})

test('a timeout names the group, but does not call it unknown while there is no leader', async () => {
  const cluster = new FakeCluster()
  for (const address of cluster.configAddresses) {
    cluster.network.servers.set(address, {
      kind: 'client-config',
      onMessage: (link, message) => {
        if (message.kind !== 'getConfig') return
        link.reply({ kind: 'config', requestId: message.requestId, leader: '', configuration: null })
      },
    })
  }
  const clerk = cluster.newClerk({ group: 'other' })
  const error = await cluster.time.until(errorOf(clerk.submit(bytesOf('a'), { timeoutMs: 500 })))
  expect(error.message).toContain('cannot answer for group other now')
  expect(cluster.received.length).toBe(0)
  await clerk.close()
})

test('a clerk does not ask the config service while its group is healthy', async () => {
  const cluster = new FakeCluster()
  const clerk = cluster.newClerk()
  await cluster.time.until(clerk.submit(bytesOf('a')))
  cluster.received.length = 0
  for (let i = 0; i < 20; i++) {
    await cluster.time.until(clerk.submit(bytesOf('x')))
    await cluster.time.run(200)
  }
  expect(cluster.receivedOf('getConfig').length).toBe(0)
  await clerk.close()
})

test('calls to a removed group fail at once and name it', async () => {
  const cluster = new FakeCluster()
  const clerk = cluster.newClerk()
  await cluster.time.until(clerk.submit(bytesOf('a')))
  cluster.ended = true
  for (const id of ['r1', 'r2', 'r3']) cluster.network.kill(`${id}:1`)
  // Those that know the group find its servers gone; whoever comes later hears it at the beginning.
  const late = cluster.newClerk()
  for (const caller of [clerk, clerk, late]) {
    const error = await errorOf(cluster.time.until(caller.submit(bytesOf('b')), 2_000))
    expect(error).toMatchObject({ code: 'NOT_FOUND', message: 'group main was removed' })
  }
  await clerk.close()
  await late.close()
})

test('a write returns to the primary after a redirection to a member that never answers', async () => {
  const cluster = new FakeCluster()
  const clerk = cluster.newClerk()
  await cluster.time.until(clerk.submit(bytesOf('a')))
  const { configuration } = cluster
  cluster.configuration = { ...configuration, members: ['r4', 'r1'] }
  cluster.network.silent.add('r4:1')
  const written = clerk.submit(bytesOf('b'))
  await cluster.time.run(100)
  cluster.configuration = configuration
  await expect(cluster.time.until(written, 1_500)).resolves.toBeDefined()
  await clerk.close()
})
