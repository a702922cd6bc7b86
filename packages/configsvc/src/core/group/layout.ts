// Keeps a group's layout through changes of the hosts. A host that leaves vacates its place for the next voter
// (PROTOCOL P10), and the roles that an operator has set in `main` apply to all groups (F8). These functions are pure.
import { demotedVoters, isClusterSize, sharesHost } from '@coppice/protocol/internal/helpers'
import type { ConfigState, NodeId } from '@coppice/protocol'
import { hasServer, isPreferred, placementOf, withListed, withPlacement } from './preference.ts'

/** The register without these replicas. */
export function withoutServers(s: ConfigState, ids: readonly NodeId[]): ConfigState {
  let next = vacated(s, ids)
  for (const list of ['nonVoting', 'promoted', 'demoted'] as const)
    for (const id of ids) next = withListed(next, list, id, false)
  return { ...next, servers: s.servers.filter(({ id }) => !ids.includes(id)) }
}

/** F8: whether an operator has let this replica's host vote, or undefined if the replica's own flag decides. */
export function mayVoteByOperator({ promoted, demoted }: ConfigState, id: NodeId): boolean | undefined {
  if (promoted?.includes(id) === true) return true
  return demoted?.includes(id) === true ? false : undefined
}

/** The register after this replica has been promoted or demoted. */
export function withRole(s: ConfigState, id: NodeId, mayVote: boolean): ConfigState {
  const placed = withListed(mayVote ? s : vacated(s, [id]), 'nonVoting', id, !mayVote)
  return withListed(withListed(placed, 'promoted', id, mayVote), 'demoted', id, !mayVote)
}

/** Returns the register after the next step that adapts its layout to the hosts in `main`, or undefined if none is due. */
export function adapted(s: ConfigState, main: ConfigState): ConfigState | undefined {
  for (const id of [...(main.promoted ?? []), ...(main.demoted ?? [])]) {
    const mayVote = mayVoteByOperator(main, id)!
    if (hasServer(s, id) && mayVoteByOperator(s, id) !== mayVote) return withRole(s, id, mayVote)
  }
  // A new group names the replicas of `main` before they have registered in it.
  const removed = [...(s.preferred ?? []), ...(s.standbys ?? [])].filter(
    (id) => !hasServer(s, id) && !hasServer(main, id),
  )
  return removed.length > 0 ? vacated(s, removed) : filled(s, main)
}

function vacated(s: ConfigState, ids: readonly NodeId[]): ConfigState {
  const stays = (id: NodeId): boolean => !ids.includes(id)
  const { followsSize, preferred, standbys = [], vacantStandbys = 0 } = placementOf(s)
  const staying = standbys.filter(stays)
  return withPlacement(s, {
    followsSize,
    preferred: preferred?.filter(stays),
    standbys: staying,
    vacantStandbys: vacantStandbys + standbys.length - staying.length,
  })
}

/** P10: gives the vacant places to the newest voters that have none, the members' places first. */
function filled(s: ConfigState, main: ConfigState): ConfigState | undefined {
  const { preferred, standbys = [], vacantStandbys = 0, wanted } = s
  const vacantMembers = Math.max(0, wanted - (preferred?.length ?? wanted))
  // In a group that follows the size, every voter has a member's place.
  if (vacantMembers + vacantStandbys === 0 || s.followsSize === true) return undefined
  // While a vote is vacant or moving, the newest voter without a place may be one that the operator has left out.
  if (!isClusterSize(main.configServers.length) || demotedVoters(main).length > 0) return undefined
  if (!s.servers.some(({ id }) => hasServer(main, id))) return undefined
  const successors = main.configServers
    .flatMap((voter) => main.servers.find((replica) => sharesHost(voter, replica))?.id ?? [])
    .filter((id) => !isPreferred(s, id) && !standbys.includes(id))
    .slice(-(vacantMembers + vacantStandbys))
  if (successors.length === 0) return undefined
  const newStandbys = successors.slice(vacantMembers)
  return withPlacement(s, {
    preferred: preferred && [...preferred, ...successors.slice(0, vacantMembers)],
    standbys: [...standbys, ...newStandbys],
    vacantStandbys: vacantStandbys - newStandbys.length,
  })
}
