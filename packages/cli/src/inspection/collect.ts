// Collects the state of a cluster for `status`, `doctor` and `restart`: the group in the config service, the status of
// each server, and the config leader's view of the servers. The findings of the lookout package judge the result.
import type { InspectedCluster, InspectedServer } from '@coppice/lookout/diagnostics'
import type { ConfigState } from '@coppice/protocol'
import type { HttpWay } from '../base/ask-http.js'
import type { Settings } from '../base/settings.js'
import { knownServers, UNKNOWN, withoutAliases, type KnownServer } from './known-servers.js'
import { askLiveness, settledLiveness } from './liveness.js'

/** The group's state, or the reason why no config server returned it. */
export interface GroupAnswer extends Pick<InspectedCluster, 'state' | 'refusal'> {
  readonly failure?: unknown
}

/** The requests of one collection. `doctor` asks each server for more than the other commands do. */
export interface Probe<Server extends InspectedServer> {
  readonly way: HttpWay
  group(): Promise<GroupAnswer>
  server(known: KnownServer, state: ConfigState | undefined): Promise<Server>
}

export interface Collected<Server extends InspectedServer> extends InspectedCluster, GroupAnswer {
  readonly servers: readonly Server[]
}

/** `livenessOf` fetches the config leader's view. A caller that polls passes `askLiveness`, which does not wait. */
export async function collect<Server extends InspectedServer>(
  settings: Settings,
  probe: Probe<Server>,
  livenessOf = settledLiveness,
): Promise<Collected<Server>> {
  const group = await probe.group()
  const { state } = group
  const all = await Promise.all(
    knownServers(settings, state).map(async (known) => ({ known, server: await probe.server(known, state) })),
  )
  // An address in --config that does not respond, and that the config service does not know, belongs to a config server
  // that was removed or waits to be added, or to no server at all.
  const servers = withoutAliases(all, state, ({ server }) => ({ ...server.status, address: server.address }))
    .filter(({ known, server }) => state === undefined || known.id !== UNKNOWN || responds(server))
    .map(({ server }) => server)
  if (state === undefined) {
    // A request that timed out proves nothing. Only the leader's list of groups shows that this one does not exist.
    const leaders = servers.filter(({ status }) => status?.role === 'leader')
    const listed = (await askLiveness(leaders, { ...probe.way, group: undefined }))?.groups
    return { ...group, servers, isGroupUnknown: listed !== undefined && !Object.hasOwn(listed, settings.group) }
  }
  return { state, servers, liveness: await livenessOf(registered(servers, state), probe.way, state.group) }
}

/** Selects the servers that the config service has registered, also those that answer through a forwarded port. */
export function registered<Server extends InspectedServer>(servers: readonly Server[], state: ConfigState): Server[] {
  const entries = [...state.configServers, ...state.servers]
  return servers.filter(({ id }) => entries.some((each) => each.id === id))
}

function responds({ status, diagnosis }: InspectedServer): boolean {
  return status !== undefined || diagnosis?.name === 'other-cluster'
}
