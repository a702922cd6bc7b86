// Whom there is to ask about a cluster: what the register knows, and what this machine's files know
// beyond it.
import type { StartedBy } from '@coppice/lookout/words'
import type { ConfigState, ServerEntry } from '@coppice/protocol'
import { readMachine } from '@coppice/server/internal/host'
import { configAddresses, devCluster } from '../base/context.js'
import type { Settings } from '../base/settings.js'

/** Of a server that is known by its address alone. */
export const UNKNOWN = '?'

/** A server as others know it. */
export interface KnownServer {
  readonly id: string
  readonly address: string
  readonly kind: 'config' | 'replica'
  readonly zone: string | null
}

type Placed = Pick<ServerEntry, 'id' | 'address' | 'zone'>

/** How the servers were started, as far as this machine knows. */
export function startedBy(settings: Settings): StartedBy {
  if (isDev(settings)) return 'dev'
  return readMachine(settings.data) === undefined ? 'server' : 'run'
}

function isDev(settings: Settings): boolean {
  return settings.config === undefined && devCluster(settings) !== undefined
}

/** Config servers first, each address once. A dev cluster's file knows replicas that have not registered yet. */
export function knownServers(settings: Settings, state: ConfigState | undefined): KnownServer[] {
  const byAddress = new Map<string, KnownServer>()
  const add = (kind: KnownServer['kind'], servers: readonly Placed[]): void => {
    for (const { id, address, zone } of servers)
      if (!byAddress.has(address)) byAddress.set(address, { id, address, kind, zone: zone ?? null })
  }
  const dev = isDev(settings) ? devCluster(settings) : undefined
  add('config', state?.configServers ?? [])
  add('config', dev?.configServers ?? [])
  add(
    'config',
    configAddresses(settings).map((address) => ({ id: UNKNOWN, address })),
  )
  add('replica', state?.servers ?? [])
  add('replica', dev?.replicas ?? [])
  return [...byAddress.values()].sort((x, y) => order(x) - order(y) || (x.id < y.id ? -1 : 1))
}

function order({ kind }: KnownServer): number {
  return kind === 'config' ? 0 : 1
}
