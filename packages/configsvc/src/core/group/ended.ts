// The end of a group (PROTOCOL P7). Its register stays, so that its name is never used again: clients and
// servers that knew the group would take another one under that name for it.
import { firstStoreOf, type ConfigState, type NodeId } from '@coppice/protocol'

/** The register once the group has ended: as before its first epoch, but that nobody can register. */
export function ended(s: ConfigState): ConfigState {
  const reservedEpoch = Math.max(s.reservedEpoch, 1)
  return { ...s, reservedEpoch, epoch: 0, members: [], start: 0, checkpointId: '', servers: [], history: [] }
}

/**
 * An epoch is reserved for servers that have registered, so no other register looks like this.
 * @internal
 */
export function hasEnded({ epoch, reservedEpoch, servers }: ConfigState): boolean {
  return epoch === 0 && reservedEpoch > 0 && servers.length === 0
}

/** Servers whose first group it is: they cannot go on without it. */
export function startedFor({ servers }: ConfigState): readonly NodeId[] {
  return servers.filter(({ storeId }) => firstStoreOf(storeId) === storeId).map(({ id }) => id)
}
