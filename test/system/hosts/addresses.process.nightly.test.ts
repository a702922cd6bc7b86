// Servers whose addresses change, and servers that listen on all interfaces.
import { join } from 'node:path'
import { connectAdmin } from '@coppice/clerk'
import { connect } from '@coppice/vkv'
import { afterAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand } from '../../kit/command.mjs'
import type { Host } from '../../kit/host.ts'
import { freeAddress, until } from '../../kit/index.mjs'

const all = new Cluster()
const { dir } = all
afterAll(() => all.stop())

async function start(id: string, listen: string, ...flags: string[]): Promise<Host> {
  const server = all.addServer(id, listen, flags)
  await server.start()
  return server
}

/** All servers of a cluster with one replica, the first time or with the data of the last time. */
async function cluster(): Promise<{ configs: string[]; servers: Host[] }> {
  const [c1, c2, c3, r1] = [await freeAddress(), await freeAddress(), await freeAddress(), await freeAddress()]
  const peers = `c1=${c1},c2=${c2},c3=${c3}`
  const configs = [c1, c2, c3]
  const servers = await Promise.all([
    ...configs.map((at, i) => start(`c${i + 1}`, at, '--peers', peers, '--wanted', '1')),
    start('r1', r1, '--config', peers),
  ])
  return { configs, servers }
}

test('all data is kept when every address changes', async () => {
  const before = await cluster()
  const first = await connect(before.configs, { timeout: '60s' })
  await first.kv.put('kept', 'yes')
  await first.close()
  await Promise.all(before.servers.map((server) => server.stop()))

  const after = await cluster()
  const second = await connect(after.configs, { timeout: '60s' })
  expect(await second.kv.get('kept')).toBe('yes')
  await second.close()
  const admin = connectAdmin(after.configs, { timeout: '60s' })
  await until('the new addresses in the register', async () => {
    const { configServers } = (await admin.getGroup()).state
    return configServers.map((s) => s.address).join() === after.configs.join()
  })
  admin.close()
  await Promise.all(after.servers.map((server) => server.kill()))
})

test('a server that listens on all interfaces advertises a usable address', async () => {
  const [c9, r9] = [await freeAddress(), await freeAddress()]
  const port = r9.slice(r9.lastIndexOf(':') + 1)
  await start('c9', c9, '--peers', `c9=${c9}`, '--wanted', '1')
  await start('r9', `0.0.0.0:${port}`, '--config', `c9=${c9}`)
  const admin = connectAdmin([c9], { timeout: '60s' })
  const server = await until('r9 to register', async () => (await admin.getGroup()).state.servers[0])
  expect(server.address).toBe(`127.0.0.1:${port}`)
  admin.close()
})

test('an address that cannot be dialed is refused, and the error names the flag', async () => {
  const flags = ['--config', 'c1=127.0.0.1:1', '--advertise', '0.0.0.0:7111']
  const refused = await all.addServer('r8', '127.0.0.1:0', flags).runToEnd()
  expect(refused).toMatchObject({
    code: 2,
    messages: expect.stringMatching(/--advertise: 0\.0\.0\.0:7111 is a wildcard address/),
  })
})

test('a new replica reports its own mistakes first, and then the config servers that it waits for', async () => {
  const nobody = await freeAddress()
  const args = [
    'server',
    'replica',
    '--id',
    'r7',
    '--listen',
    '127.0.0.1:0',
    '--config',
    nobody,
    '--data',
    join(dir, 'r7'),
  ]
  expect(await runCommand([...args, '--advertise', '*:7111'])).toMatchObject({
    code: 2,
    err: expect.stringContaining('--advertise: *:7111 is a multicast or broadcast address'),
  })
  const { err } = await runCommand(args, { onStarted: (child) => child.stderr!.once('data', () => child.kill()) })
  expect(err).toContain(`no config server answers at ${nobody}`)
})
