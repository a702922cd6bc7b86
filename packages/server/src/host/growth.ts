// Decides from the newest register how a host should grow its cluster: to three config servers when there are enough
// hosts, and from one member to three when the third host has joined. The count goes directly from one to three,
// because two config servers or two members would stop working when one of them fails.
import type { ConfigState, NodeId } from '@coppice/protocol'
import type { Machine } from './machine-file.js'

/** The number of config servers, and of members, that survives the loss of one. */
export const SURVIVING = 3

/** A change to request. `adminId` is the same on all hosts that see the same state. */
export type GrowthStep =
  | { readonly do: 'addConfigServer'; readonly adminId: string }
  | { readonly do: 'addMembers'; readonly adminId: string; readonly to: readonly NodeId[] }

/** Whether this host's config server should run: it is a voter, or there are too few and it may be added. */
export function needsConfigServer({ configServer }: Machine, state: ConfigState): boolean {
  const { configServers, formerConfigServers, servers } = state
  if (configServers.some(({ id }) => id === configServer.id)) return true
  if (formerConfigServers.includes(configServer.id)) return false
  return configServers.length < SURVIVING && servers.length >= SURVIVING
}

/** `answering` lists the healthy replicas. Returns undefined if nothing needs to change, or more hosts are needed. */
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

// When several hosts request the same change, only the first succeeds, because an id is used once. A failed change is
// retried under the next id.
function nextName({ adminResults }: ConfigState, seen: string): string {
  const begin = `grow-${seen}-`
  const failed = adminResults.filter(({ requestId, ok }) => !ok && requestId.startsWith(begin))
  // Use the highest number instead of counting the failures, because the register may have dropped the oldest results.
  const last = Math.max(-1, ...failed.map(({ requestId }) => Number(requestId.slice(begin.length))))
  return `${begin}${last + 1}`
}
