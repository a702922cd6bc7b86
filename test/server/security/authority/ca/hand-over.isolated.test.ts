// No server signs with a CA that it does not trust, and only voters hold the CA's key.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import {
  askServer,
  Authority,
  newRequest,
  readAuthority,
  replaceAuthority,
  writeAuthority,
} from '@coppice/server/authority'
import { giveUpAuthority, reissueOutdated } from '@coppice/server/internal/authority'
import { REPLICA_PORT_OFFSET } from '@coppice/protocol/internal/helpers'
import { Credentials } from '@coppice/runtime'
import { secureTransport } from '@coppice/runtime/server'
import { expect, onTestFinished, test, vi } from 'vitest'
import { exchange } from '../../../../../packages/server/src/security/authority/ca/hand-over.ts'
import { askToRenew } from '../../../../../packages/server/src/security/authority/issuing/renewal.ts'
import { until } from '../../../../kit/index.mjs'
import { equip, TestCluster } from '../kit.ts'

const replicaBeside = (address: string): string =>
  address.replace(/\d+$/, (port) => String(Number(port) + REPLICA_PORT_OFFSET))

async function start() {
  const cluster = await TestCluster.start()
  const first = cluster.configServers[0]!
  return {
    cluster,
    first,
    oldCa: readAuthority(first.dataDir)!,
    newServer: async (id: string) =>
      equip(await Authority.open(first.dataDir), { role: id.startsWith('c') ? 'config' : 'replica', id }),
    async rotate(steps: readonly ('begin' | 'drop-old')[] = ['begin', 'drop-old'], without: string[] = []) {
      for (const step of steps)
        await replaceAuthority(first.credentials, (await cluster.getGroup()).state, { do: step, without }, () => {})
    },
  }
}

test('a returning voter signs nothing with the dropped CA, and gets the current one', async () => {
  const { cluster, first, oldCa, newServer, rotate } = await start()
  await rotate()
  const dataDir = await newServer('c2')
  writeAuthority(dataDir, oldCa)
  const returning = await cluster.run(dataDir, false)
  await askServer(returning.listener.address, { credentials: first.credentials }, '/renew-now', {})
  expect(returning.credentials.roots).toBe(first.credentials.roots)
  cluster.configServers.push(returning)
  await until('current CA', () => readAuthority(dataDir)?.key === readAuthority(first.dataDir)!.key)
})

test('a server takes no certificate from a config server that has missed a step of the rotation', async () => {
  const { cluster, first, newServer, rotate } = await start()
  await rotate(['begin'])
  const dataDir = await newServer('c2')
  writeAuthority(dataDir, readAuthority(first.dataDir)!)
  const behind = await cluster.run(dataDir, false)
  await rotate(['drop-old'])
  const addresses = [behind.listener.address, ...cluster.addresses]
  const { roots } = await askToRenew(first.credentials, addresses, (await newRequest()).request)
  expect(roots).toBe(first.credentials.roots)
})

test('a config server that loses its vote deletes the CA', async () => {
  const { cluster, newServer } = await start()
  const { dataDir } = await cluster.run(await newServer('c2'))
  await until('copy of the CA', () => readAuthority(dataDir))
  cluster.configServers.pop()
  cluster.register = (await cluster.getGroup()).state
  await until('deletion', () => readdirSync(join(dataDir, 'tls')).every((name) => !name.startsWith('authority')))
})

test('the last copy of the CA stays until the voter that has replaced its server has fetched it', async () => {
  const { cluster, first, oldCa, newServer } = await start()
  const second = await cluster.run(await newServer('c2'), false)
  const giveUp = async () =>
    giveUpAuthority(await Authority.open(first.dataDir), first.credentials, [second.listener.address])
  await expect(giveUp()).rejects.toThrow('has not received the CA')
  cluster.configServers.splice(0, 1, second)
  expect(await until('copy of the CA', () => readAuthority(second.dataDir))).toEqual(oldCa)
  await giveUp()
  expect(readAuthority(first.dataDir)).toBeUndefined()
})

test('a rotation waits for the election that the end of the old connections may cause', async () => {
  const { cluster, first, newServer, rotate } = await start()
  const replica = await cluster.run(await newServer('r2'))
  await rotate(['begin'])
  const getGroup = vi.spyOn(cluster, 'getGroup')
  first.credentials.onChange(() => getGroup.mockRejectedValueOnce(new Error('no config server leads')))
  await rotate(['drop-old'])
  expect(replica.credentials.rootFingerprints).toHaveLength(1)
})

test('an excluded voter cannot fetch the new CA', async () => {
  const { cluster, first, newServer, rotate } = await start()
  const { credentials } = await cluster.run(await newServer('c2'))
  await rotate(['begin'], ['c2'])
  await expect(exchange(first.listener.address, credentials, null)).rejects.toThrow('c2 was excluded')
})

test("a replica gets a certificate for its own host's config server that has missed a rotation, and for no other", async () => {
  const { cluster, first, newServer, rotate } = await start()
  const outdated = new Map<string, Credentials>()
  for (const id of ['c1', 'c2', 'c3', 'c4', 'c1002']) outdated.set(id, Credentials.open(await newServer(id))!)
  await rotate(undefined, ['c3'])
  const idle = await secureTransport(outdated.get('c2')!).listen('127.0.0.1:0', (channel) => channel.cut())
  onTestFinished(() => idle.close())
  const servers = ['r1', 'r2', 'r3'].map((id) => ({ id, storeId: id, address: replicaBeside(idle.address) }))
  cluster.register = { ...(await cluster.getGroup()).state, servers }
  const reissue = async (id: string, by: string) =>
    reissueOutdated(outdated.get(id)!, Credentials.open(await newServer(by))!, cluster.addresses)
  // c1 votes on another host than that of r1, r4 is not registered, and c1002 would outlast the exclusion of r2 and c2.
  for (const [id, by] of [
    ['c1', 'r1'],
    ['c2', 'r3'],
    ['c4', 'r4'],
    ['c1002', 'r2'],
  ] as const)
    await expect(reissue(id, by)).rejects.toThrow('are not the servers of one host')
  await expect(reissue('c3', 'r3')).rejects.toThrow('c3 was excluded')
  expect([await reissue('c2', 'r2'), await reissue('c2', 'r2')]).toEqual([true, false])
  expect(outdated.get('c2')).toMatchObject({ roots: first.credentials.roots, name: { role: 'config', id: 'c2' } })
})

test.each(['votes', 'is idle'])(
  'the key of a replica alone gets no certificate for a config server that %s, whether that runs or not',
  async (role) => {
    const { cluster, newServer, rotate } = await start()
    const target = await cluster.run(await newServer('c2'), false)
    const withOtherKey = Credentials.open(await newServer('c2'))!
    await rotate()
    const voters = cluster.addresses
    if (role === 'votes') cluster.configServers.push(target)
    const servers = [{ id: 'r2', storeId: 'r2', address: replicaBeside(target.listener.address) }]
    cluster.register = { ...(await cluster.getGroup()).state, servers }
    const replica = Credentials.open(await newServer('r2'))!
    const ask = () => reissueOutdated(withOtherKey, replica, voters)
    await expect(ask()).rejects.toThrow('not signed with the key of c2')
    expect(await reissueOutdated(target.credentials, replica, voters)).toBe(true)
    await expect(ask()).rejects.toThrow('not signed with the key of c2')
    await target.listener.close()
    await expect(ask()).rejects.toThrow('c2 shows no certificate')
  },
)

test('a replica with a certificate of a dropped CA gets no certificate for its config server', async () => {
  const { cluster, first, newServer, rotate } = await start()
  const target = await cluster.run(await newServer('c2'), false)
  await rotate()
  const dropped = Credentials.open(await newServer('r2'))!
  await rotate()
  dropped.replace({ roots: first.credentials.roots })
  const servers = [{ id: 'r2', storeId: 'r2', address: replicaBeside(target.listener.address) }]
  cluster.register = { ...(await cluster.getGroup()).state, servers }
  const askAs = (replica: Credentials) => reissueOutdated(target.credentials, replica, cluster.addresses)
  await expect(askAs(dropped)).rejects.toThrow(first.listener.address)
  expect(await askAs(Credentials.open(await newServer('r2'))!)).toBe(true)
})
