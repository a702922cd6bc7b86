// What a machine does for its cluster, by the newest register: three config servers as long as there
// are machines for them, and a group that grows from one member to three when the third machine has
// come. Two of either would stop when one of them does, so one is followed by three.
import type { ConfigState, NodeId } from '@coppice/protocol'
import type { Machine } from './machine-file.js'

/** So many config servers, and members, survive the death of one. */
export const SURVIVING = 3

/** A change to ask for. `adminId`: the same on all machines that see the same state. */
export type GrowthStep =
  | { readonly do: 'addConfigServer'; readonly adminId: string }
  | { readonly do: 'addMembers'; readonly adminId: string; readonly to: readonly NodeId[] }

/**
 * Whether this machine's config server has work: it is one of them, or there are too few and it may
 * be added.
 */
export function needsConfigServer({ configServer }: Machine, state: ConfigState): boolean {
  const { configServers, formerConfigServers, servers } = state
  if (configServers.some(({ id }) => id === configServer.id)) return true
  if (formerConfigServers.includes(configServer.id)) return false
  return configServers.length < SURVIVING && servers.length >= SURVIVING
}

/** `answering`: replicas that are well. undefined: all is as it should be, or others must come. */
export function nextStep(machine: Machine, state: ConfigState, answering: readonly NodeId[]): GrowthStep | undefined {
  const { configServers, formerConfigServers, members, epoch } = state
  const votes = configServers.some(({ id }) => id === machine.configServer.id)
  if (!votes && needsConfigServer(machine, state)) {
    const seen = `config-servers-${configServers.length}-${formerConfigServers.length}`
    return { do: 'addConfigServer', adminId: nextName(state, seen) }
  }
  if (machine.settled || members.length === 0 || members.length >= SURVIVING) return undefined
  // A restored or recovered group already wants its former size, and the config service grows it.
  if (state.wanted > SURVIVING) return undefined
  const spares = answering.filter((id) => !members.includes(id)).sort()
  const to = [...members, ...spares].slice(0, SURVIVING)
  return to.length < SURVIVING ? undefined : { do: 'addMembers', adminId: nextName(state, `members-${epoch}`), to }
}

// Of machines that want the same change at once only the first one gets it, for a name counts once.
// A change that failed is tried again under the next one.
function nextName({ adminResults }: ConfigState, seen: string): string {
  const begin = `grow-${seen}-`
  const failed = adminResults.filter(({ requestId, ok }) => !ok && requestId.startsWith(begin))
  // The oldest may be forgotten.
  const last = Math.max(-1, ...failed.map(({ requestId }) => Number(requestId.slice(begin.length))))
  return `${begin}${last + 1}`
}
