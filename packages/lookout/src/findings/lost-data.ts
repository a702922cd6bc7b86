// Servers that answer, but not with the data they had. An empty store never stands in for a lost one
// (PROTOCOL P7), so they count for as little as those that do not answer.
import { findCondition, type ConfigState, type NodeId } from '@coppice/protocol'
import type { Finding } from './finding.js'
import { LATELY_MS, type LookedAt } from './looked.js'
import type { Seen } from './seen.js'

const NAME = 'lost-data'
const IF_STILL_THERE = 'Start it with the directory it had, if that is still there'

export function emptyConfigServers(seen: readonly Seen[]): NodeId[] {
  return seen.filter((each) => findCondition(each, 'unknown-store') !== undefined).map(({ id }) => id)
}

export function emptyMembers({ members }: ConfigState, seen: readonly Seen[]): NodeId[] {
  return members.filter((member) =>
    seen.some(({ id, role, epoch }) => id === member && role === 'spare' && epoch === 0),
  )
}

export function lostDataFindings(state: ConfigState, seen: readonly Seen[]): Finding[] {
  const empty = emptyMembers(state, seen)
  const others = state.members.filter((id) => !empty.includes(id))
  return [
    ...emptyConfigServers(seen).map((id) => ({
      name: NAME,
      cause: `${id} is a config server, but its register is not the one it had: its data directory was lost, deleted or not mounted`,
      effect: 'It has no vote, and counts as failed',
      next: `${IF_STILL_THERE}. If not, let a new one take its place: coppice configsvc replace ${id} --with NEW=HOST:PORT`,
    })),
    ...empty.map((id) => ({
      name: NAME,
      cause: `${id} is a member, but its data directory is empty: it was lost, deleted or not mounted`,
      effect: 'It counts as failed until it is brought in anew',
      next:
        others.length === 0
          ? `${IF_STILL_THERE}. If no member has its data any more, a backup is what is left: coppice restore`
          : `${IF_STILL_THERE}. If not, go on without it: coppice reconfigure --to ${others.join(',')}, then coppice replica add ${id}`,
    })),
  ]
}

/** Config servers that have all lost their data cannot know it. They form a new cluster, at which the old replicas knock. */
export function forgottenCluster({ state, servers }: LookedAt): Finding[] {
  if (state === undefined || state.epoch > 0) return []
  const refused = servers
    .flatMap(({ kind, events = [] }) => (kind === 'config' ? events : []))
    .find(
      ({ name, fields, agoMs }) => name === 'linkRefused' && fields['code'] === 'WRONG_CLUSTER' && agoMs < LATELY_MS,
    )
  if (refused === undefined) return []
  return [
    {
      name: NAME,
      cause: `the config servers have begun a new cluster, and refuse those who belong to another one (${String(refused.fields['reason'])})`,
      effect: 'Such replicas keep their data, but do not register here',
      next:
        'If the data directories of the config servers were lost or not mounted, start them with those they had. ' +
        'If the new cluster is meant, start the replicas with empty directories',
    },
  ]
}
