// A server that returns without its data counts as failed and is reported. It serves again when its data is back.
import { renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand } from '../../kit/command.mjs'
import type { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'

let cluster: Cluster
afterEach(() => cluster?.stop())

/** Starts it on an empty directory, as when its volume was not mounted. Answers what brings the data back. */
async function startEmpty(server: Host): Promise<() => Promise<void>> {
  const aside = `${server.dataDir}.aside`
  await server.kill()
  renameSync(server.dataDir, aside)
  await server.start()
  return async () => {
    await server.kill()
    rmSync(server.dataDir, { recursive: true })
    renameSync(aside, server.dataDir)
    await server.start()
  }
}

function untilPrinted(verb: string, message: string): Promise<unknown> {
  return until(`"${message}" from ${verb}`, async () =>
    (await runCommand([verb, '--config', cluster.addresses.join()])).out.includes(message),
  )
}

async function read(key: string): Promise<string | undefined> {
  return (await cluster.connect()).kv.get(key)
}

test('a config server that has lost its register is refused by name', async () => {
  cluster = await Cluster.start({ configServers: 1, replicas: 1, wanted: 1 })
  const server = cluster.configServers[0]!
  await server.kill()
  rmSync(join(server.dataDir, 'register'), { recursive: true })
  const { code, messages } = await server.runToEnd()
  expect(code).toBeGreaterThan(0)
  expect(messages).toContain(`${join(server.dataDir, 'register', 'data.mdb')}: the file is missing`)
})

test('a config server with an empty directory does not count towards a majority', async () => {
  cluster = await Cluster.start({ replicas: 1, wanted: 1 })
  await (await cluster.connect()).kv.put('k', 'v')
  const [first, second, third] = cluster.configServers as [Host, Host, Host]
  const bringBack = await startEmpty(third)
  await untilPrinted('status', 'c3 is a config server, but its data directory was lost')
  await second.kill()
  await untilPrinted('status', 'the config service is stopped: 1 of 3 config servers is up with its data (c1)')
  await until('the first to be without a leader', async () =>
    (await cluster.admin.status(first.address, 'config')).note.startsWith('no leader is known'),
  )
  await bringBack()
  await cluster.leader()
  expect(await read('k')).toBe('v')
})

test('doctor reports that all config servers have lost their data, and the replica keeps its own', async () => {
  cluster = await Cluster.start({ configServers: 1, replicas: 1, wanted: 1 })
  await (await cluster.connect()).kv.put('k', 'v')
  const bringBack = await startEmpty(cluster.configServers[0]!)
  await untilPrinted('doctor', 'the config servers have formed a new cluster')
  await bringBack()
  expect(await read('k')).toBe('v')
})

test('a group whose only member has an empty directory is reported as stopped', async () => {
  cluster = await Cluster.start({ configServers: 1, replicas: 1, wanted: 1 })
  await (await cluster.connect()).kv.put('k', 'v')
  const bringBack = await startEmpty(cluster.replicas[0]!)
  await untilPrinted('status', 'group main is stopped: none of 1 members are up with their data')
  await bringBack()
  expect(await read('k')).toBe('v')
})
