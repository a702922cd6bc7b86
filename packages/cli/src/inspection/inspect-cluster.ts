// Inspects a cluster for `doctor`. In addition to what `status` collects, it asks for each server's counters and events,
// diagnoses the servers that do not respond, and inspects the other groups and the processes on this host.
import type { InspectedServer, InspectedCluster } from '@coppice/lookout/diagnostics'
import type { ConfigState } from '@coppice/protocol'
import { configAddresses } from '../base/context.js'
import type { Settings } from '../base/settings.js'
import { collect, registered, type GroupAnswer, type Probe } from './collect.js'
import { knownServers, UNKNOWN, type KnownServer } from './known-servers.js'
import { disagrees } from './liveness.js'
import { diagnose, diagnoseGiven, ofOtherCluster } from './silence.js'
import { serversHere, type ServerHere } from './local-servers.js'
import { inspectOtherGroups } from './other-groups.js'
import { ServerQueries, type ServerResponse } from './server-queries.js'

/** The results of the inspection. */
export interface View extends InspectedCluster {
  /** Messages about the checks that could not be made. */
  readonly unseen: readonly string[]
  readonly here: readonly ServerHere[]
}

export async function inspectCluster(settings: Settings): Promise<View> {
  const view = await inspectOnce(settings)
  const { state, liveness, servers } = view
  if (state === undefined || liveness === undefined) return view
  // Inspect again if the observations disagree. A failover during the inspection, or one slow response, would otherwise
  // make the findings contradict each other.
  const states = [state, ...(view.otherGroups ?? []).map((each) => each.state)]
  const isOutdated = states.some(({ group, members }) => liveness.groups[group]?.members.join() !== members.join())
  return isOutdated || disagrees(liveness, servers, state.group) ? inspectOnce(settings) : view
}

async function inspectOnce(settings: Settings): Promise<View> {
  const [queries, here] = await Promise.all([ServerQueries.begin(settings), serversHere(settings)])
  const probe: Probe<InspectedServer> = {
    way: queries.way,
    group: () => askEachConfigServer(settings, queries),
    server: async (known, state) => inspectedServer(known, await queries.of(known), here, state),
  }
  const collected = await collect(settings, probe)
  const { state, servers, liveness } = collected
  if (state === undefined) return { ...collected, unseen: unseen(servers), here }
  const { otherGroups, skipped } = await inspectOtherGroups(queries, state.group, registered(servers, state), liveness)
  const partly =
    skipped.length === 0 ? [] : [`these groups were checked only for failed replicas: ${skipped.join(', ')}`]
  return { ...collected, otherGroups, unseen: [...unseen(servers), ...partly], here }
}

/** Asks every given address for the group, because the addresses may belong to several clusters. */
async function askEachConfigServer(settings: Settings, queries: ServerQueries): Promise<GroupAnswer> {
  // Each server is queried as soon as it is discovered, so that the timeouts of unresponsive servers overlap.
  const ask = (state?: ConfigState): void => {
    for (const server of knownServers(settings, state)) void queries.of(server)
  }
  ask()
  const responses = await Promise.all(
    configAddresses(settings).map(async (address) => {
      const response = await queries.groupAt(address)
      ask(response.state)
      return response
    }),
  )
  const state = stateOf(responses.flatMap((response) => response.state ?? []))
  return state === undefined
    ? { state, refusal: responses.find(({ refusal }) => refusal !== undefined)?.refusal }
    : { state }
}

/** Picks the cluster that most of the responses come from, and returns the newest state reported for that cluster. */
function stateOf(states: readonly ConfigState[]): ConfigState | undefined {
  const count = ({ clusterId }: ConfigState): number => states.filter((each) => each.clusterId === clusterId).length
  return [...states].sort((x, y) => count(y) - count(x) || y.version - x.version)[0]
}

async function inspectedServer(
  { id: known, address, kind, zone }: KnownServer,
  response: ServerResponse,
  here: readonly ServerHere[],
  state: ConfigState | undefined,
): Promise<InspectedServer> {
  if ('silent' in response) {
    if (known === UNKNOWN) return { id: address, kind, address, zone, diagnosis: await diagnoseGiven(response.silent) }
    const ownProcess = here.find(({ id }) => id === known)
    return { id: known, kind, address, zone, diagnosis: await diagnose(response.silent, ownProcess) }
  }
  const { clusterId = '' } = response.vitals ?? {}
  if (state !== undefined && clusterId !== '' && clusterId !== state.clusterId) {
    const id = known === UNKNOWN ? address : known
    return { id, kind, address, zone, diagnosis: ofOtherCluster(address, response.status.id, clusterId) }
  }
  return { id: known === UNKNOWN ? response.status.id : known, kind, address, zone, ...response }
}

function unseen(servers: readonly InspectedServer[]): string[] {
  const old = servers.filter(({ status, vitals }) => status !== undefined && vitals === undefined)
  if (old.length === 0) return []
  const ids = old.map(({ id }) => id).join(', ')
  return [
    `${ids} ${old.length === 1 ? 'runs' : 'run'} an older version, so clocks, memory and connections were not checked there`,
  ]
}
