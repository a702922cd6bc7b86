// Starts the servers of each system, and installs each build of Coppice as an application would have it.
import { cpSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Cluster } from '../../../test/kit/cluster.ts'
import { startEtcd } from '../../../test/kit/servers.mjs'
import { ROOT } from '../harness/builds.ts'
import { installClients } from '../peers/clients.ts'
import { startDurableRedis } from '../peers/redis.ts'

const LIBRARIES = join(ROOT, 'bench/libraries')

/** Lets everything below `dir` import the libraries that the rows compare or adapt. */
export function linkLibraries(dir) {
  installClients(LIBRARIES)
  symlinkSync(join(LIBRARIES, 'node_modules'), join(dir, 'node_modules'))
}

export async function startRedisPeer(atEnd, dir) {
  const { port, pid } = await startDurableRedis(atEnd, 'redis-server', dir)
  return { port, pids: [pid] }
}

export async function startEtcdPeer(atEnd, dir) {
  const { addresses, pids, close } = await startEtcd(3, { parent: dir, flags: { 'max-txn-ops': 1_000 } })
  atEnd(close)
  return { url: `http://${addresses[0]}`, pids: pids() }
}

/** Starts one config server and three replicas from the package of the clone `root`. */
export async function startBuild(atEnd, dir, name, root) {
  const app = join(dir, name)
  const command = install(app, root)
  const replicaFlags = ['--machines', join(app, 'machines')]
  const cluster = await Cluster.start({ parent: dir, configServers: 1, replicas: 3, command, replicaFlags })
  atEnd(() => cluster.stop())
  return { app, command, url: `coppice://${cluster.addresses[0]}`, pids: cluster.processes.map(({ pid }) => pid) }
}

/** Returns the path of the command. The package is a copy, because its adapters must find the libraries above `app`. */
function install(app, root) {
  const home = join(app, 'node_modules/coppice')
  mkdirSync(home, { recursive: true })
  for (const part of ['bin', 'dist', 'package.json']) cpSync(join(root, part), join(home, part), { recursive: true })
  // This file makes each import check that the clone's bundle is current, and is not packed.
  rmSync(join(home, 'dist/entries/package.json'), { force: true })
  symlinkSync(join(root, 'node_modules'), join(home, 'node_modules'))
  symlinkSync(join(root, 'node_modules/zod'), join(app, 'node_modules/zod'))
  cpSync(new URL('shop.mjs', import.meta.url), join(app, 'machines/shop.mjs'))
  writeFileSync(join(app, 'load.mjs'), 'export const load = (name) => import(name)\n')
  return join(home, 'bin/coppice.js')
}
