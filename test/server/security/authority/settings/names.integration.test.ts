// The additional names in the certificates of a cluster, as a TLS client sees them.
import { once } from 'node:events'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { askServer, changedNames, changeNames, currentNames, enrol, replaceAuthority } from '@coppice/server/authority'
import { expect, test } from 'vitest'
import { newDataDir, TestCluster } from '../kit.ts'

async function joined(cluster: TestCluster) {
  const dir = newDataDir()
  const { ids } = await enrol(cluster.line, [{ role: 'replica', hosts: ['127.0.0.1'] }], (id) => join(dir, id))
  return cluster.run(join(dir, ids[0]!))
}

function change(cluster: TestCluster, wanted: Parameters<typeof changeNames>[2], reached = cluster.replicas) {
  const addresses = { configServers: cluster.addresses, replicas: reached.map(({ listener }) => listener.address) }
  return changeNames(cluster.configServers[0]!.credentials, addresses, wanted)
}

const LOCAL_HOSTS = ' localhost 127.0.0.1 0:0:0:0:0:0:0:1'

/** The distinct lists of hosts in the servers' certificates, before the local ones. */
async function presented({ configServers, replicas }: TestCluster): Promise<string[]> {
  const lists = [...configServers, ...replicas].map(async ({ listener, credentials }) => {
    const socket = connect(Number(listener.address.split(':')[1]), '127.0.0.1', { ca: credentials.roots })
    await once(socket, 'secureConnect')
    const { subjectaltname } = socket.getPeerCertificate()
    socket.destroy()
    const hosts = subjectaltname!.replaceAll(/URI:\S+ |DNS:|IP Address:|,/g, '')
    expect(hosts.endsWith(LOCAL_HOSTS)).toBe(true)
    return hosts.slice(0, -LOCAL_HOSTS.length)
  })
  return [...new Set(await Promise.all(lists))]
}

test('added names reach present and future servers, survive a CA rotation, and can be removed', async () => {
  const cluster = await TestCluster.start()
  await joined(cluster)
  expect(await change(cluster, { add: ['LB.example.test', '*.db.test', 'fd00:0::a', '127.0.0.1'] })).toEqual({
    names: ['*.db.test', '127.0.0.1', 'fd00::a', 'lb.example.test'],
    missing: [],
  })
  await joined(cluster)
  const all = ['127.0.0.1 *.db.test FD00:0:0:0:0:0:0:A lb.example.test']
  expect(await presented(cluster)).toEqual(all)
  const { state } = await cluster.getGroup()
  for (const step of ['begin', 'drop-old'] as const)
    expect(
      await replaceAuthority(cluster.configServers[0]!.credentials, state, { do: step }, () => undefined),
    ).toMatchObject({ missing: [] })
  expect(await presented(cluster)).toEqual(all)
  const { credentials } = cluster.replicas[0]!
  const trusted = () => ['lb.example.test', 'a.db.test', '.test'].filter((name) => credentials.hasName(name))
  expect(trusted()).toEqual(['lb.example.test', 'a.db.test'])
  credentials.setAuthMode('both')
  expect(trusted()).toEqual(['lb.example.test'])
  await change(cluster, { remove: ['*.db.test', 'fd00::a', '127.0.0.1'] })
  expect(await presented(cluster)).toEqual(['127.0.0.1 lb.example.test'])
})

test('a server that has missed a change follows it at its start, and does not undo it', async () => {
  const cluster = await TestCluster.start()
  const replica = await joined(cluster)
  await change(cluster, { add: ['old.test'] })
  await change(cluster, { add: ['new.test'], remove: ['old.test'] }, [])
  expect(await presented(cluster)).toHaveLength(2)
  replica.kept.check()
  await expect.poll(() => presented(cluster), { timeout: 60_000 }).toEqual(['127.0.0.1 new.test'])
})

test('the longest list of names can be renewed, and only a server may change it', async () => {
  const cluster = await TestCluster.start()
  await joined(cluster)
  const add = Array.from({ length: 300 }, (_, i) => `name${100 + i}.test`)
  await change(cluster, { add })
  await expect(change(cluster, { add: ['more.test'] })).rejects.toThrow('use a wildcard')
  expect(await change(cluster, { remove: [add[0]!] })).toEqual({ names: add.slice(1), missing: [] })
  expect((await change(cluster, { add: ['more.test'] })).names).toContain('more.test')
  await expect(
    askServer(cluster.addresses[0]!, { ca: cluster.line.ca }, '/certificate-names', { names: [['a', 1]] }),
  ).rejects.toThrow('only servers')
})

test('a text that is no host name or IP address is refused', () => {
  for (const text of [
    '',
    '*',
    '*.com',
    'a b',
    'a:443',
    'https://a',
    'a"b',
    'a..b',
    'a.*.b',
    '10.0.0.256',
    'fe80::1%lo',
    'ü.test',
  ])
    expect(() => changedNames([], [text]), text).toThrow('not a host name')
  expect(() => changedNames([], [], ['typo.test'])).toThrow('not one of the additional names')
  expect(currentNames(changedNames([['a', 2]], ['A.', 'a']))).toEqual(['a'])
})
