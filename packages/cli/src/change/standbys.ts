// Prepares a request for a standby: checks that the servers support it, and finds the groups that get the same layout.
import type { AdminClient, GroupView } from '@coppice/clerk'
import {
  STANDBY_PROTOCOL,
  standbyRefusal,
  type ConfigState,
  type GroupLiveness,
  type GroupName,
  type NodeId,
} from '@coppice/protocol'
import { registeredReplicas } from '@coppice/protocol/internal/helpers'
import { askNamedServer } from '@coppice/server/internal/base'
import type { Settings } from '../base/settings.js'
import { groupsEver } from '../groups/ask-groups.js'

interface Layout {
  readonly preferred?: readonly NodeId[] | undefined
  readonly standbys?: readonly NodeId[] | undefined
}

/** The config leader checks this too, but one of an earlier release could not give the reason. */
export async function whyNoStandby(admin: AdminClient, state: ConfigState): Promise<string | undefined> {
  const older = await serversBefore(admin, state, STANDBY_PROTOCOL)
  return older.length === 0 ? undefined : standbyRefusal(older)
}

/** The running servers that lack a wire version. */
export async function serversBefore(admin: AdminClient, state: ConfigState, version: number): Promise<NodeId[]> {
  const answers = await Promise.all([
    ...state.configServers.map((server) => askNamedServer(admin, 'config', server)),
    ...state.servers.map((server) => askNamedServer(admin, 'replica', server)),
  ])
  // A status without a version is that of a server which could not check the caller's token.
  const known = answers.flatMap((answer) => ('silence' in answer || answer.version === '' ? [] : answer))
  return known.filter(({ protocol = 0 }) => protocol < version).map(({ id }) => id)
}

/**
 * The other groups that a change of the viewed one's standbys applies to: those with its named standbys and preferred
 * members, and if the change names standbys, those with its present members. They must run on all of the named replicas.
 */
export async function groupsAlike(
  settings: Settings,
  view: GroupView,
  members: readonly NodeId[],
  standbys: readonly NodeId[],
): Promise<GroupName[]> {
  const { state } = view
  const { liveness } = await groupsEver(settings, view)
  const isAlike = (other: GroupLiveness): boolean =>
    sharesStandbys(state, { preferred: other.preferred, standbys: other.namedStandbys }) ||
    (standbys.length > 0 && areSame(state.members, other.members))
  const runsOnAll = (other: GroupLiveness): boolean =>
    [...members, ...standbys].every((id) => registeredReplicas(other).includes(id) && !other.down.includes(id))
  return Object.entries(liveness?.groups ?? {})
    .filter(([name, other]) => name !== state.group && isAlike(other) && runsOnAll(other))
    .map(([name]) => name)
}

/** Whether two groups have named standbys, and got their layout from the same command. */
export function sharesStandbys(a: Layout, b: Layout): boolean {
  return a.standbys !== undefined && areSame(a.standbys, b.standbys) && areSame(a.preferred, b.preferred)
}

function areSame(a: readonly NodeId[] = [], b: readonly NodeId[] = []): boolean {
  return a.toSorted().join() === b.toSorted().join()
}
