// Starts the systems to compare. A system whose program is not installed is skipped, with a hint on how to install it.
import { mkdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { CLERK_WINDOW } from '@coppice/protocol'
import { coppiceSide } from '../base/coppice.ts'
import { findProgram } from '../base/server-process.ts'
import type { Side } from '../base/side.ts'
import { note } from '../base/tool.ts'
import type { AtEnd } from '../base/tool.ts'
import { bareSide } from './bare.ts'
import { etcdSide } from './etcd.ts'
import { startRedis, startThreeRedis } from './redis.ts'

export const SYSTEMS = ['coppice', 'redis', 'three-redis', 'etcd', 'bare'] as const
export type System = (typeof SYSTEMS)[number]

const REDIS = { program: 'redis-server', inDebian: 'redis-server', inConda: 'redis-server' }
const PROGRAMS = {
  redis: REDIS,
  'three-redis': REDIS,
  etcd: { program: 'etcd', inDebian: 'etcd-server', inConda: 'etcd' },
}

/** Starts one Coppice cluster for each number of replicas. All systems keep their data in `dir`. */
export async function startSystems(
  atEnd: AtEnd,
  dir: string,
  systems: readonly System[],
  replicas: readonly number[],
  release: string,
): Promise<Side[]> {
  const sides: Side[] = []
  const place = (name: string): string => {
    mkdirSync(join(dir, name))
    return join(dir, name)
  }
  if (systems.includes('coppice'))
    for (const count of replicas)
      sides.push(
        await coppiceSide(atEnd, { dataDir: place(`coppice-${count}`), replicas: count, maxInFlight: CLERK_WINDOW }),
      )
  if (release !== '') {
    const build = { name: 'release', root: resolve(release) }
    sides.push(
      await coppiceSide(atEnd, { ...build, dataDir: place('release'), replicas: 3, maxInFlight: CLERK_WINDOW }),
    )
  }
  const redis = systems.includes('redis') ? programOf('redis') : undefined
  if (redis !== undefined) sides.push(...(await startRedis(atEnd, redis, place('redis'))))
  const three = systems.includes('three-redis') ? programOf('three-redis') : undefined
  if (three !== undefined) sides.push(await startThreeRedis(atEnd, three, place('three-redis')))
  const etcd = systems.includes('etcd') ? programOf('etcd') : undefined
  if (etcd !== undefined) sides.push(await etcdSide(atEnd, place('etcd')))
  if (systems.includes('bare')) sides.push(await bareSide(atEnd, place('bare')))
  return sides
}

function programOf(system: keyof typeof PROGRAMS): string | undefined {
  const { program, inDebian, inConda } = PROGRAMS[system]
  const path = findProgram(program)
  if (path === undefined)
    note(
      `${program} is not on the PATH, so ${system} is left out; it comes with apt-get install ${inDebian}, or micromamba create -n bench -c conda-forge ${inConda}`,
    )
  return path
}
