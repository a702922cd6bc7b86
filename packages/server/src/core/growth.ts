// Decides, from the config service's latest state, how a host should grow its cluster (PROTOCOL P9). Hosts add their
// config servers until the cluster has its size. The config leader then adds the members. In a cluster whose
// register has no size, the hosts add the members too.
import type { ClusterSize, ConfigState, NodeId } from '@coppice/protocol'
import { DEFAULT_CLUSTER_SIZE, needsConfigServer } from '@coppice/protocol/internal/helpers'
import type { Machine } from './machine.ts'

/** The size to which the hosts grow their cluster. */
export function sizeOf({ size }: ConfigState): ClusterSize {
  return size ?? DEFAULT_CLUSTER_SIZE
}

/**
 * A change to request from the config service. `adminId` is the request's idempotency key, and is the same on all hosts
 * that see the same state.
 */
export type GrowthStep =
  | { readonly do: 'addConfigServer'; readonly adminId: string }
  | { readonly do: 'addMembers'; readonly adminId: string; readonly to: readonly NodeId[] }

/**
 * Returns the next change that grows the cluster. Returns undefined if nothing needs to change, or if more hosts must
 * join first. `answering` lists the healthy replicas.
 */
export function nextStep(machine: Machine, state: ConfigState, answering: readonly NodeId[]): GrowthStep | undefined {
  const { configServers, formerConfigServers, members, epoch, nonVoting = [] } = state
  if (machine.standby === true) return undefined
  const votes = configServers.some(({ id }) => id === machine.configServer.id)
  if (!votes && needsConfigServer(machine.configServer.id, state)) {
    const seen = `config-servers-${configServers.length}-${formerConfigServers.length}`
    return { do: 'addConfigServer', adminId: nextName(state, seen) }
  }
  if (state.size !== undefined) return undefined
  if (machine.settled || members.length === 0 || members.length >= DEFAULT_CLUSTER_SIZE) return undefined
  // A restored or recovered group already has its former size as its target, and the config service grows it to that
  // size.
  if (state.wanted > DEFAULT_CLUSTER_SIZE) return undefined
  const spares = answering.filter((id) => !members.includes(id) && !nonVoting.includes(id)).sort()
  const to = [...members, ...spares].slice(0, DEFAULT_CLUSTER_SIZE)
  return to.length < DEFAULT_CLUSTER_SIZE
    ? undefined
    : { do: 'addMembers', adminId: nextName(state, `members-${epoch}`), to }
}

// Returns the request id for a change. Hosts that request the same change compute the same id, so the change is applied
// only once. After a failure, or when the cluster grows again after it has shrunk, the next id is used.
function nextName({ adminResults }: ConfigState, seen: string): string {
  const begin = `grow-${seen}-`
  const earlier = adminResults.filter(({ requestId }) => requestId.startsWith(begin))
  // Use the highest number instead of counting the results, because the config service may have dropped its oldest
  // results.
  const last = Math.max(-1, ...earlier.map(({ requestId }) => Number(requestId.slice(begin.length))))
  return `${begin}${last + 1}`
}
