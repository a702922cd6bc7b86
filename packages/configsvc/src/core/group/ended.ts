// The removal of a group (PROTOCOL P7). The group's register is kept so that its name is never reused. Otherwise,
// clients and servers of the removed group would mistake a new group with the same name for their own.
import { firstStoreOf, type ConfigState, type NodeId } from '@coppice/protocol'
import { withoutServers } from './layout.ts'
import { withPlacement } from './preference.ts'

/**
 * Returns the register value of a removed group. It resembles the value of a group that has not started, except that no
 * server can register.
 */
export function ended(s: ConfigState): ConfigState {
  const reservedEpoch = Math.max(s.reservedEpoch, 1)
  const ids = s.servers.map(({ id }) => id)
  const empty = withPlacement(withoutServers(s, ids), {})
  return { ...empty, reservedEpoch, epoch: 0, members: [], start: 0, checkpointId: '', history: [] }
}

/**
 * Whether this is the register of a removed group. Such a register has a reserved epoch but no servers, which never
 * happens otherwise, because an epoch is reserved only after servers have registered.
 */
export function hasEnded({ epoch, reservedEpoch, servers }: ConfigState): boolean {
  return epoch === 0 && reservedEpoch > 0 && servers.length === 0
}

/** The servers that were started for this group, and cannot run without it. */
export function startedFor({ servers }: ConfigState): readonly NodeId[] {
  return servers.filter(({ storeId }) => firstStoreOf(storeId) === storeId).map(({ id }) => id)
}
