// The condition of each group, from the servers' own status and the config leader's view of them.
import {
  MAX_STANDBY_LAG_MS,
  shortageOf,
  type ConfigState,
  type GroupLiveness,
  type GroupName,
  type Liveness,
  type NodeId,
  type SlowServer,
} from '@coppice/protocol'
import { countOf, reconciled, type Count, type ServerSummary } from './server-summary.ts'

/** A group's state in the config service, and the group's replicas as the inspecting client saw them. */
export interface SeenGroup {
  readonly state: ConfigState
  readonly seen: readonly ServerSummary[]
}

export interface GroupHealth {
  readonly group: GroupName
  readonly wanted: number
  /** The minimum number of members that an automatic change may leave. */
  readonly minReplicas: number
  readonly members: Count
  readonly spares: Count
  /** The spares that could become members now. */
  readonly eligible: readonly NodeId[]
  /** The standbys outside the group. A `current` one is up, and is not known to lag. */
  readonly standbys: { readonly all: readonly NodeId[]; readonly current: readonly NodeId[] }
  /** The servers that the config leader finds clearly slower than the other members. */
  readonly slow: readonly SlowServer[]
  readonly waiting: GroupLiveness['waiting']
  /** The group's replicas as the inspecting client saw them, corrected by the config leader's view of which are up. */
  readonly seen: readonly ServerSummary[]
}

/** The fewest members that an automatic change may leave in a group that should have `wanted` members. */
export function minReplicasOf({ params }: Pick<ConfigState, 'params'>, wanted: number): number {
  return params.minReplicas ?? Math.floor(wanted / 2) + 1
}

/**
 * Returns the health of the inspected groups, followed by the health of the groups that are known only from the config
 * leader's report.
 */
export function healthOfGroups(inspected: readonly SeenGroup[], liveness: Liveness | undefined): GroupHealth[] {
  const [first] = inspected
  if (first === undefined) return []
  const others = Object.entries(liveness?.groups ?? {}).filter(([name]) =>
    inspected.every(({ state }) => state.group !== name),
  )
  return [
    ...inspected.map(({ state, seen }) => {
      const ids = state.servers.map(({ id }) => id)
      return healthOf(state, ids, seen, liveness)
    }),
    ...others.map(([group, { members, wanted, up, down }]) => {
      const ids = [...new Set([...members, ...up, ...down])]
      // Build a separate summary of each server for this group, because a server's status in one group does not show
      // its role in another group.
      const seen = ids.map((id): ServerSummary => {
        const process = first.seen.find((each) => each.id === id)
        if (process?.role === 'unreachable') return process
        return { id, kind: 'replica', role: process === undefined && down.includes(id) ? 'unreachable' : 'up' }
      })
      return healthOf({ group, members, wanted, params: first.state.params }, ids, seen, liveness)
    }),
  ]
}

function healthOf(
  state: Pick<ConfigState, 'group' | 'wanted' | 'params'> & { readonly members: readonly NodeId[] },
  ids: readonly NodeId[],
  observed: readonly ServerSummary[],
  liveness: Liveness | undefined,
): GroupHealth {
  const { group, members, wanted } = state
  const leaderView = liveness?.groups[group]
  const seen = reconciled(observed, leaderView)
  const empty = members.filter((id) =>
    observed.some((each) => each.id === id && each.role === 'spare' && each.epoch === 0),
  )
  const nonVoting = leaderView?.nonVoting ?? []
  const others = ids.filter((id) => !members.includes(id) && !nonVoting.includes(id))
  const spares = countOf(others, seen)
  const hasSpace = (id: NodeId): boolean => {
    const { freeDiskBytes, memory } = seen.find((each) => each.id === id)!
    return shortageOf({ freeDiskBytes: freeDiskBytes ?? Infinity, memory: memory ?? undefined }) === undefined
  }
  const eligible = spares.up.filter((id) => hasSpace(id) && (leaderView?.eligible.includes(id) ?? true))
  const isCurrent = (id: NodeId): boolean =>
    (seen.find((each) => each.id === id)?.standbyLagMs ?? 0) <= MAX_STANDBY_LAG_MS
  const following = ids.filter(
    (id) => !members.includes(id) && [...nonVoting, ...(leaderView?.namedStandbys ?? [])].includes(id),
  )
  const minReplicas = minReplicasOf(state, wanted)
  return {
    group,
    wanted,
    minReplicas,
    members: countOf(members, seen, empty),
    spares,
    eligible,
    standbys: { all: following, current: countOf(following, seen).up.filter(isCurrent) },
    slow: leaderView?.slow ?? [],
    waiting: leaderView?.waiting,
    seen,
  }
}

/**
 * Whether the group accepts writes. A write needs every member of the epoch, so a group with a failed member accepts no
 * writes until it has failed over.
 */
export function acceptsWrites({ members, waiting }: GroupHealth): boolean {
  return members.ids.length > 0 && members.up.length === members.ids.length && waiting?.isStopped !== true
}
