// Lists the servers to query: those that the config service has registered, and those that are recorded only in this
// host's files.
import type { StartedBy } from '@coppice/monitoring/diagnostics'
import type { ConfigState, ServerEntry } from '@coppice/protocol'
import { readMachine } from '@coppice/server/internal/host'
import { configAddresses, devCluster } from '../base/context.ts'
import type { Settings } from '../base/settings.ts'

/** The placeholder id of a server that is known only by its address. */
export const UNKNOWN = '?'

/** A server as the config service or a local file describes it. */
export interface KnownServer {
  readonly id: string
  readonly address: string
  readonly kind: 'config' | 'replica'
  readonly zone: string | null
}

type Placed = Pick<ServerEntry, 'id' | 'address' | 'zone'>

/** How the servers were started, as far as this host knows. */
export function startedBy(settings: Settings): StartedBy {
  if (isDev(settings)) return 'dev'
  return readMachine(settings.data) === undefined ? 'server' : 'run'
}

function isDev(settings: Settings): boolean {
  return settings.config === undefined && devCluster(settings) !== undefined
}

/**
 * Returns the known servers, config servers first. Two have the same address if one has taken that of the other. For a dev cluster, the list includes replicas
 * from cluster.json that have not registered yet.
 */
export function knownServers(settings: Settings, state: ConfigState | undefined): KnownServer[] {
  const all: KnownServer[] = []
  const add = (kind: KnownServer['kind'], servers: readonly Placed[]): void => {
    for (const { id, address, zone } of servers)
      if (!all.some((each) => (id === UNKNOWN ? each.address === address : each.id === id && each.kind === kind)))
        all.push({ id, address, kind, zone: zone ?? null })
  }
  const dev = isDev(settings) ? devCluster(settings) : undefined
  add('config', state?.configServers ?? [])
  add('config', dev?.configServers ?? [])
  // If the config service did not answer, take the config servers' ids from the host's machine.json. The ids are needed
  // to match those servers with local processes.
  if (state === undefined && settings.config === undefined)
    add('config', readMachine(settings.data)?.configServers ?? [])
  add(
    'config',
    configAddresses(settings).map((address) => ({ id: UNKNOWN, address })),
  )
  add('replica', state?.servers ?? [])
  add('replica', dev?.replicas ?? [])
  return all.sort((x, y) => order(x) - order(y) || (x.id < y.id ? -1 : 1))
}

/**
 * Removes duplicate answers. If one process has answered both at its registered address and at an address that the
 * cluster does not know, the unknown address is a forwarded port or a load balancer, and its answer is dropped.
 */
export function withoutAliases<T>(
  answers: readonly T[],
  state: ConfigState | undefined,
  sourceOf: (answer: T) => { readonly address: string; readonly id?: string; readonly pid?: number | null },
): T[] {
  const registered = new Set(state?.configServers.map(({ address }) => address))
  const originals = answers
    .map(sourceOf)
    .filter(({ address, pid }) => registered.has(address) && typeof pid === 'number')
  return answers.filter((answer) => {
    const { address, id, pid } = sourceOf(answer)
    return registered.has(address) || !originals.some((each) => each.id === id && each.pid === pid)
  })
}

function order({ kind }: KnownServer): number {
  return kind === 'config' ? 0 : 1
}
