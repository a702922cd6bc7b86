// Reads and writes the part of a register that says which replicas should be members, and which may be (PROTOCOL P9, F3).
import { sharesHost } from '@coppice/protocol/internal/helpers'
import type { ConfigState, NodeId } from '@coppice/protocol'

/** An operator's choice for a group. It has `followsSize` or `preferred`, or neither if no choice was made. */
export interface Placement {
  readonly followsSize?: boolean | undefined
  readonly preferred?: readonly NodeId[] | undefined
  readonly standbys?: readonly NodeId[] | undefined
}

export function placementOf(s: ConfigState): Placement {
  return { followsSize: s.followsSize, preferred: preferredOf(s), standbys: s.standbys }
}

export function withPlacement(s: ConfigState, { followsSize, preferred, standbys = [] }: Placement): ConfigState {
  const { followsSize: _size, preferred: _preferred, standbys: _standbys, ...rest } = s
  return {
    ...rest,
    ...(followsSize === true && { followsSize }),
    ...(preferred !== undefined && { preferred: [...preferred] }),
    ...(standbys.length > 0 && { standbys: [...standbys] }),
  }
}

/**
 * The members that an operator has named. A leader before 0.9.0 stores no such field, but its history has the epoch: the
 * last complete one in which an operator changed more than the primary.
 */
export function preferredOf({ preferred, followsSize, history, wanted }: ConfigState): readonly NodeId[] | undefined {
  if (preferred !== undefined || followsSize === true) return preferred
  return history.findLast(({ cause, members }, i) => {
    const before = history[i - 1]?.members
    if (cause !== 'operator' || members.length !== wanted || before === undefined) return false
    return before.length !== members.length || members.some((id) => !before.includes(id))
  })?.members
}

export function isPreferred(s: ConfigState, id: NodeId): boolean {
  return s.followsSize === true ? isOnVotingHost(s, id) : preferredOf(s)?.includes(id) === true
}

export function isOnVotingHost({ servers, configServers }: ConfigState, id: NodeId): boolean {
  const replica = servers.find((server) => server.id === id)
  return replica !== undefined && configServers.some((voter) => sharesHost(voter, replica))
}

/** F3: the replicas that the leader may make members. Only an operator can add one that was started as a standby. */
export function candidatesOf(s: ConfigState): NodeId[] {
  const isBarred = (id: NodeId): boolean => s.nonVoting?.includes(id) === true && s.preferred?.includes(id) !== true
  return s.servers.map(({ id }) => id).filter((id) => !isBarred(id))
}

/** The register with or without `id` among the replicas that were started as standbys. */
export function withNonVoting(s: ConfigState, id: NodeId, isNonVoting: boolean): ConfigState {
  const { nonVoting: before = [], ...rest } = s
  const nonVoting = [...before.filter((each) => each !== id), ...(isNonVoting ? [id] : [])]
  return nonVoting.length === 0 ? rest : { ...rest, nonVoting }
}

/** The register without these replicas. */
export function withoutServers(s: ConfigState, ids: readonly NodeId[]): ConfigState {
  const stays = (id: NodeId): boolean => !ids.includes(id)
  const { followsSize, preferred, standbys } = placementOf(s)
  const placement = { followsSize, preferred: preferred?.filter(stays), standbys: standbys?.filter(stays) }
  const placed = withPlacement({ ...s, servers: s.servers.filter(({ id }) => stays(id)) }, placement)
  return ids.reduce((state, id) => withNonVoting(state, id, false), placed)
}
