// How certificates are followed by others, in time and by command, and how the CA itself is.
import { askServer, Authority, enrol, renewIdle, replaceAuthority, shownCertificate } from '@coppice/server/authority'
import { certificatesIn, Credentials } from '@coppice/runtime'
import { secureTransport } from '@coppice/runtime/server'
import type { ServerResponse } from 'node:http'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { DAY_MS, equip, newDataDir, TestCluster } from './kit.ts'

const HOSTS = ['127.0.0.1']

/** One more machine; answers its config server and its replica. */
async function joined(cluster: TestCluster) {
  const dir = newDataDir()
  const servers = [
    { role: 'config', hosts: HOSTS },
    { role: 'replica', hosts: HOSTS },
  ] as const
  const { ids } = await enrol(cluster.line, servers, (id) => join(dir, id))
  const [configServer, replica] = [await cluster.run(join(dir, ids[0]!)), await cluster.run(join(dir, ids[1]!))]
  return { configServer, replica }
}

const serialOf = async (address: string, credentials: Credentials) =>
  (await shownCertificate(address, { credentials })).serial

test('a certificate is renewed after two thirds of its lifetime', async () => {
  const cluster = await TestCluster.start()
  const { replica } = await joined(cluster)
  const authority = await Authority.open(cluster.configServers[0]!.dataDir, () => Date.now() - 21 * DAY_MS)
  const server = await cluster.run(await equip(authority, { role: 'replica', id: 'r9' }))
  await cluster.printed('r9 has a new certificate')
  expect(server.credentials.notAfterMs).toBeGreaterThan(Date.now() + 29 * DAY_MS)
  expect(await serialOf(server.listener.address, replica.credentials)).toBe(server.credentials.serial)
  expect(cluster.logged.filter((message) => message.startsWith('r2'))).toEqual([])
})

test.each(['replica', 'config'] as const)('a %s certificate that is not valid yet is renewed', async (role) => {
  const cluster = await TestCluster.start()
  const authority = await Authority.open(cluster.configServers[0]!.dataDir, () => Date.now() + 365 * DAY_MS)
  const { credentials } = await cluster.run(await equip(authority, { role, id: 's9' }), false)
  await cluster.printed('s9 has a new certificate')
  expect(credentials.notBeforeMs).toBeLessThan(Date.now())
})

test.each([
  ['127.0.0.2', 'IP Address:127.0.0.2'],
  ['fd00::9', 'IP Address:FD00:0:0:0:0:0:0:9'],
  ['Moved.example', 'DNS:Moved.example'],
])('the certificate of a server that has moved to %s names that host and the local ones', async (host, name) => {
  const cluster = await TestCluster.start()
  const authority = await Authority.open(cluster.configServers[0]!.dataDir)
  const { credentials, kept } = await cluster.run(await equip(authority, { role: 'replica', id: 'r9' }), false, host)
  kept.check()
  await cluster.printed('r9 has a new certificate')
  expect(certificatesIn(credentials.chain)[0]!.subjectAltName).toBe(
    `URI:coppice://shop/replica/r9, ${name}, DNS:localhost, IP Address:127.0.0.1, IP Address:0:0:0:0:0:0:0:1`,
  )
})

test('an expired certificate is renewed', async () => {
  const cluster = await TestCluster.start()
  const authority = await Authority.open(cluster.configServers[0]!.dataDir, () => Date.now() - 60 * DAY_MS)
  for (const name of [
    { role: 'replica', id: 'r9' },
    { role: 'config', id: 'c9' },
  ] as const) {
    const server = await cluster.run(await equip(authority, name), false)
    await cluster.printed(`${name.id} has a new certificate`)
    expect(server.credentials.notAfterMs).toBeGreaterThan(Date.now())
  }
})

test('the CA is replicated only to config servers', async () => {
  const cluster = await TestCluster.start()
  const { configServer, replica } = await joined(cluster)
  const first = await Authority.open(cluster.configServers[0]!.dataDir)
  await expect.poll(async () => (await Authority.open(configServer.dataDir)).ready).toBe(true)
  expect((await Authority.open(configServer.dataDir)).roots).toBe(first.roots)

  const { credentials } = await cluster.run(await equip(first, { role: 'config', id: 'c9' }), false)
  const ask = (by: Credentials) =>
    askServer(cluster.addresses[0]!, { credentials: by }, '/authority', { authority: null })
  await expect(ask(credentials)).rejects.toThrow('c9 is not one of the config servers')
  await expect(ask(replica.credentials)).rejects.toThrow('only config servers may make this request')
})

test('the CA is rotated in two steps', async () => {
  const cluster = await TestCluster.start()
  const { replica } = await joined(cluster)
  const [{ credentials }] = cluster.configServers as [(typeof cluster.configServers)[0]]
  const old = cluster.line.ca
  const { state } = await cluster.getGroup()
  const reported: string[] = []
  const report = (message: string) => reported.push(message)

  const begun = await replaceAuthority(credentials, state, { do: 'begin' }, report)
  expect(begun.missing).toEqual([])
  expect(reported.sort()).toEqual([
    'c1 has a new certificate',
    'c1 has the new CA',
    'c2 has a new certificate',
    'c2 has the new CA',
    'r2 has a new certificate',
  ])
  expect(begun.cas).toEqual([...old, expect.any(String)])
  const [, newest] = begun.cas as [string, string]
  // Whoever trusts either of them is content.
  for (const ca of [old, [newest]]) await shownCertificate(replica.listener.address, { ca })

  // Given again nothing is left to do.
  reported.length = 0
  expect(await replaceAuthority(credentials, state, { do: 'begin' }, report)).toEqual(begun)
  expect(reported).toEqual(['c1 has the new CA', 'c2 has the new CA'])

  const dropped = await replaceAuthority(credentials, state, { do: 'drop-old' }, report)
  expect(dropped).toEqual({ cas: [newest], missing: [] })
  await shownCertificate(replica.listener.address, { ca: [newest] })
  await expect(shownCertificate(replica.listener.address, { ca: old })).rejects.toThrow('from a CA that is not trusted')
  expect(replica.credentials.rootFingerprints).toEqual([newest])
})

test('an idle config server follows the CA of the other server on its host', async () => {
  const cluster = await TestCluster.start()
  const { credentials, dataDir } = cluster.configServers[0]!
  const { replica } = await joined(cluster)
  const idle = Credentials.open(await equip(await Authority.open(dataDir), { role: 'config', id: 'c9' }))!
  const { serial } = idle
  idle.setAuthMode('both')
  await renewIdle(idle, replica.credentials, cluster.addresses)
  expect(idle).toMatchObject({ serial, authMode: 'closed' })

  const { state } = await cluster.getGroup()
  for (const step of ['begin', 'drop-old'] as const) {
    await replaceAuthority(credentials, state, { do: step }, () => {})
    await renewIdle(idle, replica.credentials, cluster.addresses)
    expect(idle.rootFingerprints).toEqual(credentials.rootFingerprints)
  }
})

test('an excluded server gets no certificate from the new CA', async () => {
  const cluster = await TestCluster.start()
  const { replica } = await joined(cluster)
  const { credentials } = cluster.configServers[0]!
  const { state } = await cluster.getGroup()
  const replace = (step: Parameters<typeof replaceAuthority>[2]) => replaceAuthority(credentials, state, step, () => {})
  replica.credentials.onChange(() => expect.unreachable('it was renewed'))
  expect((await replace({ do: 'begin', without: ['r2'] })).missing).toEqual([])
  const authority = await Authority.open(cluster.configServers[0]!.dataDir)
  expect(authority.leavesOut('r2')).toBe(true)
  expect((await replace({ do: 'drop-old' })).missing).toEqual([])
  await expect(shownCertificate(replica.listener.address, { credentials })).rejects.toThrow('is not trusted here')
})

test('the old CA is not dropped while a server needs it', async () => {
  const cluster = await TestCluster.start()
  const { replica } = await joined(cluster)
  const { credentials } = cluster.configServers[0]!
  const { state } = await cluster.getGroup()
  await replica.listener.close()
  const { missing } = await replaceAuthority(credentials, state, { do: 'begin' }, () => {})
  expect(missing).toEqual([expect.stringContaining('r2: ')])
  await expect(replaceAuthority(credentials, state, { do: 'drop-old' }, () => {})).rejects.toThrow(
    'the old CA is still needed: r2: ',
  )
})

test('a server whose renewal was under way counts as missing while it has the old CA', async () => {
  const cluster = await TestCluster.start()
  const { credentials, dataDir } = cluster.configServers[0]!
  const old = Credentials.open(await equip(await Authority.open(dataDir), { role: 'replica', id: 'r9' }))!
  // It has just got a certificate, and nothing newer.
  const requests = (_: unknown, response: ServerResponse) => {
    response.end(JSON.stringify({ serial: old.serial }))
    return true
  }
  const listener = await secureTransport(old, { requests }).listen('127.0.0.1:0', (channel) => channel.cut())
  const { state } = await cluster.getGroup()
  const servers = [{ id: 'r9', address: listener.address }] as unknown as typeof state.servers
  const { missing } = await replaceAuthority(credentials, { ...state, servers }, { do: 'begin' }, () => {})
  await listener.close()
  expect(missing).toEqual(['r9 has no certificate from the new CA'])
})
