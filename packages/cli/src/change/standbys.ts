// Prepares a request for a standby: checks that the servers support it, and finds the groups that get the same layout.
import type { AdminClient, GroupView } from '@coppice/clerk'
import { STANDBY_PROTOCOL, standbyRefusal, type ConfigState, type GroupName, type NodeId } from '@coppice/protocol'
import { askNamedServer } from '@coppice/server/internal/base'
import type { Settings } from '../base/settings.js'
import { groupsEver } from '../groups/ask-groups.js'

/** The config leader checks this too, but one of an earlier release could not give the reason. */
export async function whyNoStandby(admin: AdminClient, state: ConfigState): Promise<string | undefined> {
  const answers = await Promise.all([
    ...state.configServers.map((server) => askNamedServer(admin, 'config', server)),
    ...state.servers.map((server) => askNamedServer(admin, 'replica', server)),
  ])
  // A status without a version is that of a server which could not check the caller's token.
  const known = answers.flatMap((answer) => ('silence' in answer || answer.version === '' ? [] : answer))
  const older = known.filter(({ protocol = 0 }) => protocol < STANDBY_PROTOCOL).map(({ id }) => id)
  return older.length === 0 ? undefined : standbyRefusal(older)
}

/** The other groups that have the members of the viewed one, and run on all of `ids`. */
export async function groupsAlike(settings: Settings, view: GroupView, ids: readonly NodeId[]): Promise<GroupName[]> {
  const { group, members } = view.state
  const { liveness } = await groupsEver(settings, view)
  const isAlike = (others: readonly NodeId[]): boolean => others.toSorted().join() === members.toSorted().join()
  return Object.entries(liveness?.groups ?? {})
    .filter(([name, each]) => name !== group && isAlike(each.members) && ids.every((id) => each.up.includes(id)))
    .map(([name]) => name)
}
