// Decides where the config leader belongs (PROTOCOL P5). A lease takes a round trip from the member to the leader, and
// another from the leader to a quorum, so a distant leader leaves the members without leases. These functions are pure.
import type { ConfigServerEntry, ConfigState, NodeId } from '@coppice/protocol'
import { hostOfAddress } from '@coppice/protocol/internal/helpers'
import { preferredOf } from './group/preference.ts'

/** How well a voter's host suits the leader. A standby that has stepped in ranks below other members, as it will step back. */
export function suitability(main: ConfigState, voter: ConfigServerEntry): number {
  const members = replicasBeside(main, voter).filter((id) => main.members.includes(id))
  if (members.length === 0) return 0
  return members.every((id) => main.standbys?.includes(id) === true) ? 1 : 2
}

/**
 * Whether the members that an operator has named leave out this voter's host. A leader does not move merely because the
 * member on its host has failed, for its successor would not know of that failure (S5).
 */
export function isLeftOut(main: ConfigState, voter: ConfigServerEntry): boolean {
  const preferred = preferredOf(main)
  if (preferred === undefined) return false
  return replicasBeside(main, voter).every((id) => !preferred.includes(id) && !main.members.includes(id))
}

function replicasBeside({ servers }: ConfigState, voter: ConfigServerEntry): NodeId[] {
  return servers.filter(({ address }) => hostOfAddress(address) === hostOfAddress(voter.address)).map(({ id }) => id)
}
