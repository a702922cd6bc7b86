// The removal of a group (PROTOCOL P7). The register is kept so that the name is never reused, because clients and
// servers of the old group would mistake a new group of that name for it.
import { firstStoreOf, type ConfigState, type NodeId } from '@coppice/protocol'

/**
 * The register of a removed group. The value is like that before the first epoch, except that no server can register.
 */
export function ended(s: ConfigState): ConfigState {
  const reservedEpoch = Math.max(s.reservedEpoch, 1)
  return { ...s, reservedEpoch, epoch: 0, members: [], start: 0, checkpointId: '', servers: [], history: [] }
}

/**
 * Whether this is the register of a removed group. Such a register has a reserved epoch but no servers, which never
 * happens otherwise, because an epoch is reserved only after servers have registered.
 * @internal
 */
export function hasEnded({ epoch, reservedEpoch, servers }: ConfigState): boolean {
  return epoch === 0 && reservedEpoch > 0 && servers.length === 0
}

/** The servers that were started for this group, and cannot run without it. */
export function startedFor({ servers }: ConfigState): readonly NodeId[] {
  return servers.filter(({ storeId }) => firstStoreOf(storeId) === storeId).map(({ id }) => id)
}
