// Members and spares that are missing, and whether the group goes on without them.
import type { ConfigState } from '@coppice/protocol'
import { listOf, type Finding } from './finding.js'
import { emptyMembers } from './lost-data.js'
import {
  byRemedy,
  countOf,
  countWords,
  missingWords,
  reasonsOf,
  remedyOf,
  type Count,
  type Seen,
  type StartedBy,
} from './seen.js'

const NAME = 'members'

/** Fewest members an automatic change may leave, of a group that should have `wanted`. */
export function minReplicasOf({ params }: Pick<ConfigState, 'params'>, wanted: number): number {
  return params.minReplicas ?? Math.floor(wanted / 2) + 1
}

export function memberFindings(state: ConfigState, seen: readonly Seen[], by: StartedBy): Finding[] {
  const { group, members, wanted, servers } = state
  if (members.length === 0) return []
  const count = countOf(members, seen, emptyMembers(state, seen))
  const others = servers.map(({ id }) => id).filter((id) => !members.includes(id))
  const spares = countOf(others, seen)
  const needed = Math.min(minReplicasOf(state, wanted), members.length)
  if (count.up.length < needed) return [stopped(group, count, needed, spares.up, seen, by)]
  const { gone } = count
  if (gone.length > 0) {
    const next =
      spares.up.length === 0 ? ', and there is no spare to take its place' : `; ${listOf(spares.up)} can take its place`
    return byRemedy(gone, seen).map((ids) => ({
      name: NAME,
      cause: `${listOf(ids)} ${ids.length === 1 ? 'does' : 'do'} not answer${reasonsOf(ids, seen)}`,
      effect: `The group ${group} goes on without, by itself${next}`,
      next: remedyOf(ids, ids.length, 'replica', by, seen),
    }))
  }
  if (members.length < wanted && spares.up.length === 0) {
    const has = `the group ${group} has ${members.length} of ${wanted} members`
    const effect = 'When one more fails, writes may stop'
    if (others.length === 0)
      return [{ name: NAME, cause: `${has} and no spare`, effect, next: 'Start one more replica' }]
    return byRemedy(others, seen).map((ids) => ({
      name: NAME,
      cause: `${has}, and ${listOf(ids)} ${ids.length === 1 ? 'does' : 'do'} not answer${reasonsOf(ids, seen)}`,
      effect,
      next: `${remedyOf(ids, 1, 'replica', by, seen)}. Or start one more replica`,
    }))
  }
  return byRemedy(spares.gone, seen).map((ids) => deadSpares(ids, spares.up, seen, by))
}

/** Of a group that nobody tells of. */
export function silentReplicas(seen: readonly Seen[], by: StartedBy): Finding[] {
  const replicas = seen.filter(({ kind }) => kind === 'replica')
  const ids = replicas.map(({ id }) => id)
  const { gone } = countOf(ids, replicas)
  return byRemedy(gone, replicas).map((ids) => ({
    name: NAME,
    cause: `${listOf(ids)} ${ids.length === 1 ? 'does' : 'do'} not answer${reasonsOf(ids, replicas)}`,
    effect: 'If a member is among them, writes wait until a config server leads again',
    next: remedyOf(ids, ids.length, 'replica', by, replicas),
  }))
}

function stopped(
  group: string,
  count: Count,
  needed: number,
  spares: readonly string[],
  seen: readonly Seen[],
  by: StartedBy,
): Finding {
  const { up, gone, empty } = count
  const start = remedyOf(gone, needed - up.length, 'replica', by, seen)
  const add = spares.length === 0 ? '' : `, then coppice replica add ${spares.join(' ')}`
  const without = `If they are gone for good, go on with what is there: coppice reconfigure --to ${up.join(',')}${add}`
  return {
    name: NAME,
    cause: `the group ${group} is stopped: ${countWords(count, 'member')}, ${needed} are needed. ${missingWords(count, seen)}`,
    effect:
      empty.length === 0
        ? 'Every member has all that was acknowledged, so nothing of it is lost'
        : 'Every member that still has its data has all that was acknowledged',
    // What helps those without their data is said of each.
    next: up.length === 0 || gone.length === 0 ? start : `${start}. ${without}`,
  }
}

function deadSpares(gone: readonly string[], up: readonly string[], seen: readonly Seen[], by: StartedBy): Finding {
  const are = gone.length === 1 ? 'a spare, does' : 'spares, do'
  return {
    name: 'spares',
    cause: `${listOf(gone)}, ${are} not answer${reasonsOf(gone, seen)}`,
    effect:
      up.length === 0
        ? 'The group is whole, but nobody can take the place of a member that fails'
        : `The group is whole, and ${listOf(up)} can take the place of a member that fails`,
    next: remedyOf(gone, gone.length, 'replica', by, seen),
    // Servers that are gone for good stay registered.
    ...(up.length === 0 ? {} : { isAdvice: true }),
  }
}
