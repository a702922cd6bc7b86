// The one definition of a healthy cluster: the findings that follow from the servers' status and from the config leader's
// view. `status`, `doctor`, `restart` and the dashboard all report these. Pure.
import { DEFAULT_GROUP, type ConfigState, type Liveness } from '@coppice/protocol'
import { codeFindings } from '../deployment/code.js'
import { configServerFindings, quorumOf, removedConfigServers, unknownGroup } from '../availability/config-servers.js'
import { cutOffFindings } from '../network/cut-off.js'
import { mergedAcrossGroups, type Finding } from '../finding.js'
import { freeSpaceFindings } from '../resources/free-space.js'
import { healthOfGroups, type GroupHealth, type SeenGroup } from './group-health.js'
import { historyFindings } from '../availability/history.js'
import type { InspectedCluster, InspectedServer } from './inspection.js'
import { emptyConfigServerFindings, emptyConfigServers, emptyMemberFindings } from '../availability/lost-data.js'
import { memberFindings, silentReplicas } from '../availability/members.js'
import { stateMachineFindings } from '../deployment/notes.js'
import type { Context } from '../remedies.js'
import { countOf, reconciled, summarize, type Count, type ServerSummary, type StartedBy } from './server-summary.js'
import { slowServerFindings } from '../availability/slow-servers.js'

/** The condition of a cluster, from which the findings are derived. */
export interface Assessment {
  readonly state: ConfigState | undefined
  readonly seen: readonly ServerSummary[]
  readonly liveness: Liveness | undefined
  readonly isGroupUnknown: boolean
  readonly configServers: Count
  readonly groups: readonly GroupHealth[]
  readonly context: Context
}

export function assessInspected(looked: InspectedCluster, by: StartedBy): Assessment {
  const seenIn = (servers: readonly InspectedServer[]): ServerSummary[] =>
    servers.map((each) => summarize(each, each.status, each.diagnosis))
  const others = (looked.otherGroups ?? []).map(({ state, servers }) => ({ state, seen: seenIn(servers) }))
  return assess(looked.state, seenIn(looked.servers), others, by, looked)
}

export function assess(
  state: ConfigState | undefined,
  seen: readonly ServerSummary[],
  others: readonly SeenGroup[],
  by: StartedBy,
  { liveness, options = '', isGroupUnknown = false }: Pick<InspectedCluster, 'liveness' | 'options' | 'isGroupUnknown'>,
): Assessment {
  const ids = state?.configServers.map(({ id }) => id) ?? []
  const configServers = countOf(ids, reconciled(seen, liveness?.configServers), emptyConfigServers(seen))
  const groups = state === undefined ? [] : healthOfGroups([{ state, seen }, ...others], liveness)
  const hasQuorum = configServers.up.length >= quorumOf(configServers)
  return {
    state,
    seen,
    liveness,
    isGroupUnknown,
    configServers,
    groups,
    context: { by, options, hasQuorum, selected: state?.group ?? DEFAULT_GROUP },
  }
}

/** The cluster is healthy if all of these findings are advice. Problems that stop the cluster come first. */
export function healthFindings({
  state,
  seen,
  liveness,
  isGroupUnknown,
  configServers,
  groups,
  context,
}: Assessment): Finding[] {
  if (state === undefined)
    return [
      ...unknownGroup(seen, context, isGroupUnknown),
      ...silentReplicas(seen, context),
      ...freeSpaceFindings(seen),
      ...stateMachineFindings(undefined, seen, [], context),
    ]
  const hasLeader = liveness !== undefined || seen.some(({ role }) => role === 'leader')
  return [
    ...configServerFindings(configServers, hasLeader, groups, reconciled(seen, liveness?.configServers), context),
    ...mergedAcrossGroups(groups.flatMap((health) => memberFindings(health, context))),
    ...mergedAcrossGroups(groups.flatMap(slowServerFindings)),
    ...emptyConfigServerFindings(configServers.empty, context),
    ...groups.flatMap((health) => emptyMemberFindings(health, context)),
    ...historyFindings(liveness?.groups),
    ...cutOffFindings(seen, liveness),
    ...removedConfigServers(state, seen),
    ...freeSpaceFindings(seen),
    ...groups.flatMap((health) => stateMachineFindings(health.group, health.seen, health.eligible, context)),
    ...groups.flatMap(codeFindings),
  ]
}
