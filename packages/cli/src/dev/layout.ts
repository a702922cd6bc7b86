// The processes of a dev cluster and their ports: config servers from port + 1, and replicas from port + 11. A later
// start reuses the ports, because they are part of the cluster's configuration.
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { ClusterFile, ClusterProcess } from '@coppice/server/internal/host'
import { freePorts, refuseTaken } from '../base/free-ports.ts'

export interface LayoutOptions {
  readonly configServers: number
  readonly replicas: number
  readonly spares: number
  /** The base port. With 0, free ports are chosen at the first start and then kept. */
  readonly port: number
  readonly group: string
  /** Zones, assigned to the replicas round-robin. By default replicas have no zone. */
  readonly zones?: readonly string[]
}

const HOST = '127.0.0.1'
const CONFIG_OFFSET = 1
const REPLICA_OFFSET = 11

export async function newLayout(options: LayoutOptions): Promise<ClusterFile> {
  const { configServers, replicas, spares, port, group, zones = [] } = options
  if (![1, 3, 5].includes(configServers))
    throw new ExitError(EXIT.usage, `--config-servers: a cluster has 1, 3 or 5 config servers, not ${configServers}`)
  const count = configServers + replicas + spares
  const last = port + Math.max(CONFIG_OFFSET + configServers, REPLICA_OFFSET + replicas + spares) - 1
  if (last > 65_535)
    throw new ExitError(EXIT.usage, `--port: ${port} is too high, because the cluster would need ports up to ${last}`)
  const free = port === 0 ? await freePorts(HOST, count) : undefined
  const place = (id: string, at: number, offset: number): ClusterProcess => ({
    id,
    address: `${HOST}:${free?.[at] ?? port + offset}`,
    pid: 0,
    startTime: '',
  })
  return {
    format: 1,
    group,
    wanted: replicas,
    dev: { pid: 0, startTime: '' },
    configServers: Array.from({ length: configServers }, (_, i) => place(`c${i + 1}`, i, CONFIG_OFFSET + i)),
    replicas: Array.from({ length: replicas + spares }, (_, i) => {
      const replica = place(`r${i + 1}`, configServers + i, REPLICA_OFFSET + i)
      return zones.length === 0 ? replica : { ...replica, zone: zones[i % zones.length]! }
    }),
  }
}

/** Checks the ports of a new cluster, before anything is written. */
export async function refuseTakenPorts({ configServers, replicas }: ClusterFile): Promise<void> {
  const addresses = [...configServers, ...replicas].map(({ address }) => address)
  await refuseTaken(addresses, 'choose other ports with --port, for example --port 7200')
}

/** Why an existing cluster cannot be started with these options; undefined when it can. */
export function layoutConflict(existing: ClusterFile, given: Partial<LayoutOptions>): string | undefined {
  const { configServers, replicas, spares, group, port, zones } = given
  const has = { config: existing.configServers.length, wanted: existing.wanted, all: existing.replicas.length }
  if (configServers !== undefined && configServers !== has.config) return `it has ${has.config} config servers`
  if (replicas !== undefined && replicas !== has.wanted) return `it has ${has.wanted} replicas`
  if (spares !== undefined && spares !== has.all - has.wanted) return `it has ${has.all - has.wanted} spares`
  const first = portOf(existing.configServers[0]!.address)
  if (port !== undefined && port !== 0 && port + CONFIG_OFFSET !== first)
    return `its first config server has port ${first}`
  if (group !== undefined && group !== existing.group) return `its group is ${existing.group}`
  const other = zones === undefined ? [] : existing.replicas.filter(({ zone }, i) => zone !== zones[i % zones.length])
  if (other.length > 0) return `its replica ${other[0]!.id} has ${zoneText(other[0]!.zone)}`
  return undefined
}

function zoneText(zone: string | undefined): string {
  return zone === undefined ? 'no zone' : `zone ${zone}`
}

function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(':') + 1))
}
