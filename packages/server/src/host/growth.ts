// Decides, from the config service's latest state, how a host should grow its cluster. The cluster grows to three
// config servers when there are enough hosts, and from one member to three when the third host has joined. Growth
// starts only once three are possible, because two config servers or two members would stop working when one of them
// fails.
import type { ConfigState, NodeId } from '@coppice/protocol'
import type { Machine } from './machine-file.js'

/** The number of config servers, and of members, that a cluster needs to survive the loss of one host. */
export const SURVIVING = 3

/**
 * A change to request from the config service. `adminId` is the request's idempotency key, and is the same on all hosts
 * that see the same state.
 */
export type GrowthStep =
  | { readonly do: 'addConfigServer'; readonly adminId: string }
  | { readonly do: 'addMembers'; readonly adminId: string; readonly to: readonly NodeId[] }

/**
 * Whether this host's config server should run: either it is already one of the cluster's config servers, or the
 * cluster has too few and this one may be added.
 */
export function needsConfigServer({ configServer }: Machine, state: ConfigState): boolean {
  const { configServers, formerConfigServers, servers } = state
  if (configServers.some(({ id }) => id === configServer.id)) return true
  if (formerConfigServers.includes(configServer.id)) return false
  return configServers.length < SURVIVING && servers.length >= SURVIVING
}

/**
 * Returns the next change that grows the cluster. Returns undefined if nothing needs to change, or if more hosts must
 * join first. `answering` lists the healthy replicas.
 */
export function nextStep(machine: Machine, state: ConfigState, answering: readonly NodeId[]): GrowthStep | undefined {
  const { configServers, formerConfigServers, members, epoch } = state
  const votes = configServers.some(({ id }) => id === machine.configServer.id)
  if (!votes && needsConfigServer(machine, state)) {
    const seen = `config-servers-${configServers.length}-${formerConfigServers.length}`
    return { do: 'addConfigServer', adminId: nextName(state, seen) }
  }
  if (machine.settled || members.length === 0 || members.length >= SURVIVING) return undefined
  // A restored or recovered group already has its former size as its target, and the config service grows it to that
  // size.
  if (state.wanted > SURVIVING) return undefined
  const spares = answering.filter((id) => !members.includes(id)).sort()
  const to = [...members, ...spares].slice(0, SURVIVING)
  return to.length < SURVIVING ? undefined : { do: 'addMembers', adminId: nextName(state, `members-${epoch}`), to }
}

// Returns the request id for a change. Hosts that request the same change compute the same id, so the change is applied
// only once. After a failure, the change is retried under the next id.
function nextName({ adminResults }: ConfigState, seen: string): string {
  const begin = `grow-${seen}-`
  const failed = adminResults.filter(({ requestId, ok }) => !ok && requestId.startsWith(begin))
  // Use the highest number instead of counting the failures, because the config service may have dropped its oldest
  // results.
  const last = Math.max(-1, ...failed.map(({ requestId }) => Number(requestId.slice(begin.length))))
  return `${begin}${last + 1}`
}
