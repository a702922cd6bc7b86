// The systems to compare, each with the client that the load generator uses for it. A system whose program is not
// installed is skipped, with a hint on how to install it.
import { join } from 'node:path'
import { CLERK_WINDOW } from '@coppice/protocol'
import { coppiceSide } from '../base/coppice-side.ts'
import type { Side } from '../base/side.ts'
import { note, type AtEnd } from '../base/tool.ts'
import { startEtcd } from '../harness/etcd.ts'
import { isInstalled } from '../harness/kit.ts'
import { startClient } from '../harness/processes.ts'
import { DURABLE, startRedis, startReplicatedRedis } from '../harness/redis.ts'
import type * as Bare from './bare-server.ts'
import type { RedisOptions } from './redis-store.ts'
import type { ReplicatedOptions } from './replicated-redis-store.ts'

export const SYSTEMS = ['coppice', 'redis', 'three-redis', 'etcd', 'bare'] as const
type System = (typeof SYSTEMS)[number]

const COPIES = 2

/** Starts one Coppice cluster for each number of replicas. All systems keep their data in `parent`. */
export async function startSides(
  atEnd: AtEnd,
  parent: string,
  systems: readonly System[],
  replicas: readonly number[],
  release: string,
): Promise<Side[]> {
  const canRun = (system: System, program: string, inDebian = program): boolean => {
    if (!systems.includes(system)) return false
    if (isInstalled(program)) return true
    note(
      `${program} is not on the PATH, so ${system} is left out; it comes with apt-get install ${inDebian}, or micromamba create -n bench -c conda-forge ${program}`,
    )
    return false
  }
  const sides: Side[] = []
  const common = { parent, maxInFlight: CLERK_WINDOW }
  if (systems.includes('coppice'))
    for (const count of replicas) sides.push(await coppiceSide(atEnd, { ...common, replicas: count }))
  if (release !== '') sides.push(await coppiceSide(atEnd, { ...common, name: 'release', root: release, replicas: 3 }))
  if (canRun('redis', 'redis-server')) sides.push(...(await redisSides(atEnd, parent)))
  if (canRun('three-redis', 'redis-server')) sides.push(await threeRedisSide(atEnd, parent))
  if (canRun('etcd', 'etcd', 'etcd-server')) sides.push(await etcdSide(atEnd, parent))
  if (systems.includes('bare')) sides.push(await bareSide(atEnd, parent))
  return sides
}

function sideOf<Options>(name: string, store: string, options: Options, ids: string, pids: readonly number[]): Side {
  const watched = pids.map((pid, i) => ({ id: pids.length === 1 ? ids : `${ids}${i + 1}`, pid }))
  return { name, replicas: pids.length, store: { module: import.meta.resolve(store), options }, watched }
}

/** Returns the same server twice, once for each client setting. The faster one counts. */
async function redisSides(atEnd: AtEnd, parent: string): Promise<Side[]> {
  const { port, pid } = await startRedis(atEnd, DURABLE, parent)
  return [false, true].map((autoPipelining) => ({
    ...sideOf<RedisOptions>('Redis', './redis-store.ts', { port, autoPipelining }, 'redis', [pid]),
    setting: `auto-pipelining ${autoPipelining ? 'on' : 'off'}`,
  }))
}

/** A put is acknowledged once both replicas have received it. */
async function threeRedisSide(atEnd: AtEnd, parent: string): Promise<Side> {
  const servers = await startReplicatedRedis(atEnd, COPIES, parent)
  const options: ReplicatedOptions = { port: servers[0]!.port, copies: COPIES }
  const pids = servers.map(({ pid }) => pid)
  return sideOf('Redis', './replicated-redis-store.ts', options, 'redis-', pids)
}

async function etcdSide(atEnd: AtEnd, parent: string): Promise<Side> {
  const { addresses, pids } = await startEtcd(atEnd, { parent })
  return sideOf('etcd', './etcd-store.ts', { hosts: addresses.map((address) => `http://${address}`) }, 'e', pids())
}

/** Three bare Node processes show what replication to three disks costs at the least. */
async function bareSide(atEnd: AtEnd, parent: string): Promise<Side> {
  const start = async (id: string, backupPorts: number[] = []) => {
    const { pid, ask } = startClient<typeof Bare>(atEnd, import.meta.resolve('./bare-server.ts'))
    return { pid, port: await ask('serve', join(parent, id), backupPorts) }
  }
  const [b2, b3] = await Promise.all([start('b2'), start('b3')])
  const b1 = await start('b1', [b2.port, b3.port])
  return sideOf('bare', './bare-store.ts', { port: b1.port }, 'b', [b1.pid, b2.pid, b3.pid])
}
