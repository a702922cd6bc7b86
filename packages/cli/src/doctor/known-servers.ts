// Lists the servers to query: those in the register, and those that only this host's files know.
import type { StartedBy } from '@coppice/lookout/words'
import type { ConfigState, ServerEntry } from '@coppice/protocol'
import { readMachine } from '@coppice/server/internal/host'
import { configAddresses, devCluster } from '../base/context.js'
import type { Settings } from '../base/settings.js'

/** The placeholder id of a server that is known only by its address. */
export const UNKNOWN = '?'

/** A server as the register or a local file describes it. */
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
  // Without the register, only the host's file can name the config servers, and so relate them to local processes.
  if (state === undefined && settings.config === undefined)
    add('config', readMachine(settings.data)?.configServers ?? [])
  add(
    'config',
    configAddresses(settings).map((address) => ({ id: UNKNOWN, address })),
  )
  add('replica', state?.servers ?? [])
  add('replica', dev?.replicas ?? [])
  return [...byAddress.values()].sort((x, y) => order(x) - order(y) || (x.id < y.id ? -1 : 1))
}

/**
 * Removes answers that came from an address which the cluster does not know, when the same process has also answered
 * at its registered address. The first address is then a forwarded port or a load balancer.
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
