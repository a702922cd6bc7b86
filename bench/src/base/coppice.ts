// A cluster of `coppice dev` as one side of a comparison.
import { COPPICE_STORE } from '@coppice/cli/bench'
import type { CoppiceOptions } from '@coppice/cli/bench'
import { commandOf, entryOf } from '../harness/builds.ts'
import { kit } from './kit.ts'
import type { Side } from './side.ts'
import type { AtEnd } from './tool.ts'

export interface ClusterOptions {
  readonly dataDir: string
  readonly replicas: number
  readonly configServers?: number | undefined
  readonly spares?: number | undefined
  /** The built checkout whose servers and SDK are measured. Default: this one. */
  readonly root?: string | undefined
  readonly name?: string | undefined
  readonly maxInFlight?: number | undefined
  /** The zones that are assigned to the replicas in turn. */
  readonly zones?: readonly string[] | undefined
}

export interface CoppiceSide extends Side {
  readonly options: CoppiceOptions
}

export async function coppiceSide(atEnd: AtEnd, options: ClusterOptions): Promise<CoppiceSide> {
  const { dataDir, replicas, configServers = 3, spares = 0, root, name = 'Coppice', maxInFlight, zones = [] } = options
  const flags = ['--config-servers', configServers, '--replicas', replicas, '--spares', spares].map(String)
  const dev = (await kit()).Host.dev(dataDir, commandOf(root))
  // Ctrl-C then reaches only this process, which stops everything in order.
  dev.detached = true
  const stop = async (): Promise<void> => void (await dev.stop())
  atEnd(stop)
  await dev.start(zones.length === 0 ? flags : [...flags, '--zones', zones.join()], { env: process.env })
  const servers = dev.clusterJson
  const config = servers.configServers.map(({ address }) => address)
  const store: CoppiceOptions = { addresses: config, connect: { maxInFlight }, sdk: entryOf('index', root) }
  return {
    name,
    replicas,
    store: { module: COPPICE_STORE, options: store },
    options: store,
    // The replicas come first, because they use the most resources.
    watched: [...servers.replicas, ...servers.configServers].map(({ id, pid }) => ({ id, pid })),
    stop,
  }
}
