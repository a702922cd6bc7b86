// The condition of a cluster, from the servers' status and from the config leader's view. Pure.
import { findCondition, type ConfigState, type Liveness, type StartedBy } from '@coppice/protocol'
import { targetOf, type Context } from '../remedies.ts'
import { healthOfGroups, type GroupHealth, type SeenGroup } from './group-health.ts'
import type { InspectedCluster, InspectedServer } from './inspection.ts'
import { countOf, quorumOf, reconciled, summarize, type Count, type ServerSummary } from './server-summary.ts'

/** The condition of a cluster, from which the findings are derived. */
export interface Assessment {
  readonly state: ConfigState | undefined
  readonly seen: readonly ServerSummary[]
  readonly liveness: Liveness | undefined
  readonly isGroupUnknown: boolean
  readonly configServers: Count
  /** Says which config servers hold different histories, if one of them reports that. */
  readonly splitHistory: string | undefined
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
  const ids = (state?.configServers ?? seen.filter(({ kind }) => kind === 'config')).map(({ id }) => id)
  // A finding must not depend on the order in which the servers were added or found.
  ids.sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))
  const empty = seen.filter((each) => findCondition(each, 'unknown-store') !== undefined).map(({ id }) => id)
  const configServers = countOf(ids, reconciled(seen, liveness?.configServers), empty)
  const groups = state === undefined ? [] : healthOfGroups([{ state, seen }, ...others], liveness)
  const [splitHistory] = seen.flatMap((each) => findCondition(each, 'split-history')?.message ?? [])
  const hasQuorum =
    state !== undefined && splitHistory === undefined && configServers.up.length >= quorumOf(configServers)
  return {
    state,
    seen,
    liveness,
    isGroupUnknown,
    configServers,
    splitHistory,
    groups,
    context: { ...targetOf({ options, state }), by, hasQuorum, size: liveness?.size ?? state?.size },
  }
}
