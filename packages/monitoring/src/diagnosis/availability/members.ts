// Finds failed members and spares of a group, and reports whether the group keeps serving without them.
import { forReader } from '@coppice/protocol/internal/helpers'
import { listOf, type Finding } from '../finding.ts'
import type { GroupHealth } from '../view/group-health.ts'
import {
  bringBack,
  byRemedy,
  commandOf,
  manually,
  removeHosts,
  raiseSize,
  run,
  together,
  type Context,
} from '../remedies.ts'
import { countOf, describeCount, describeMissing, describeSilence, type ServerSummary } from '../view/server-summary.ts'

const NAME = 'members'

export function memberFindings(health: GroupHealth, context: Context): Finding[] {
  return findingsOfGroup(health, context).map((finding) => ({ ...finding, groups: [health.group] }))
}

function findingsOfGroup(health: GroupHealth, context: Context): Finding[] {
  const { group, members, spares, wanted, minReplicas, eligible, seen, waiting } = health
  const size = members.ids.length
  if (size === 0) return []
  // All members are needed while the config service lacks a quorum, because a failed member cannot be removed then.
  const needed = context.hasQuorum ? Math.min(minReplicas, size) : size
  if (members.up.length < needed) return [stopped(health, needed, context)]
  if (waiting?.isStopped === true && members.empty.length === 0)
    return [
      {
        name: NAME,
        cause: `group ${group} is stopped, although ${describeCount(members, 'member')}`,
        effect: `It accepts no writes${leaderSays(waiting)}`,
        ...manually(
          forReader(context, waiting.remedy ?? 'If this lasts, follow that report, and start any replica that is down'),
        ),
      },
    ]
  const failed = (ids: readonly string[], name: string, effect: string): Finding[] =>
    byRemedy(ids, seen).map((some) => ({
      name,
      cause: describeSilence(some, seen),
      effect,
      ...together(bringBack(some, some.length, 'replica', context, seen), removeHosts(some, context, seen)),
    }))
  if (members.gone.length > 0) {
    const then = eligible.length === 0 ? 'no spare is available' : `${listOf(eligible)} can become a member`
    return failed(members.gone, NAME, `Group ${group} fails over automatically to ${listOf(members.up)}, and ${then}`)
  }
  if (size < wanted) {
    const has = `has ${size} of ${wanted} members`
    const risk =
      size === 1
        ? health.standbys.current.length === 0
          ? 'holds the only copy of its data'
          : `needs a recovery from ${listOf(health.standbys.current)} if that member is lost`
        : size <= minReplicas
          ? 'stops accepting writes if one more fails'
          : 'tolerates fewer failures'
    if (eligible.length > 0 && context.hasQuorum) {
      const effect = `It ${risk} until ${haveCopied(eligible)}${leaderSays(waiting)}`
      return [{ name: NAME, cause: `group ${group} ${has}`, effect, next: 'Wait: the spare is added automatically' }]
    }
    // The finding about a slow server explains why the group is short of it.
    if (spares.gone.length === 0 && health.slow.some(({ id }) => spares.up.includes(id))) return []
    if (spares.gone.length > 0) return failed(spares.gone, NAME, `Group ${group} ${has} and ${risk}`)
    const why = spares.up.length === 0 ? 'no spare' : `cannot add ${listOf(spares.up)} now`
    return [
      {
        name: NAME,
        cause: `group ${group} ${has} and ${why}`,
        effect: `It ${risk}${spares.up.length === 0 ? '' : leaderSays(waiting)}`,
        ...addReplica(context),
      },
    ]
  }
  if (members.empty.length > 0) return []
  const has = `Group ${group} has all of its ${size === 1 ? 'members' : `${size} members`}`
  if (eligible.length === 0) return failed(spares.gone, 'spares', `${has}, but no spare can replace one that fails`)
  const effect = `${has}, and ${listOf(eligible)} can replace one that fails`
  return failed(spares.gone, 'spares', effect).map((finding) => ({ ...finding, isAdvice: true }))
}

function leaderSays(waiting: GroupHealth['waiting']): string {
  return waiting === undefined ? '' : `. The config leader reports: ${waiting.reason}`
}

function haveCopied(spares: readonly string[]): string {
  return `${listOf(spares)} ${spares.length === 1 ? 'has' : 'have'} copied the state`
}

function addReplica(context: Context): ReturnType<typeof run> {
  if (context.by !== 'run' || !context.hasQuorum) return manually('Start one more replica')
  return run('Add a host with "coppice join", using the line from', commandOf(context, 'invite'))
}

/** A group that is configured to keep a single copy of its data. This is advice, because nothing has failed. */
export function singleCopyFindings(health: GroupHealth, context: Context): Finding[] {
  const { group, members, wanted } = health
  const standbys = health.standbys.current
  if (wanted > 1 || members.up.length !== 1 || members.ids.length !== 1) return []
  // No write is meant to wait for a standby.
  const eligible = health.eligible.filter((id) => !health.standbys.all.includes(id))
  // Suggest adding two members, because a group of two would stop whenever either member fails.
  const remedy =
    eligible.length >= 2 && context.hasQuorum
      ? run('Add members', commandOf(context, `replica add ${eligible.slice(0, 2).join(' ')}`, group))
      : addReplica(context)
  return [
    {
      name: 'redundancy',
      cause: `${members.up[0]} ${standbys.length === 0 ? 'holds the only copy of the data' : 'is the only member'}`,
      effect:
        standbys.length === 0
          ? `Group ${group} has one member, so it loses its data if that disk fails`
          : `Group ${group} cannot fail over. If that disk fails, a recovery from ${listOf(standbys)} may lose the newest writes`,
      groups: [group],
      ...(raiseSize(context) ?? remedy),
      isAdvice: true,
    },
  ]
}

/** Reports failed replicas when the group's state cannot be read from the config service. */
export function silentReplicas(seen: readonly ServerSummary[], context: Context): Finding[] {
  const replicas = seen.filter(({ kind }) => kind === 'replica')
  const ids = replicas.map(({ id }) => id)
  return byRemedy(countOf(ids, replicas).gone, replicas).map((some) => ({
    name: NAME,
    cause: describeSilence(some, replicas),
    effect: 'If a member has failed, writes wait until the config service has a leader again',
    ...bringBack(some, some.length, 'replica', context, replicas),
  }))
}

function stopped({ group, members, eligible, seen, waiting }: GroupHealth, needed: number, context: Context): Finding {
  const { up, gone, empty } = members
  const isCuredBySpares = context.hasQuorum && up.length > 0 && up.length + eligible.length >= needed
  // A member that answers may run on an outdated disk, so this promises nothing about its data.
  const effect = up.length === 0 && gone.length === 0 ? 'No member has its data any more' : 'It accepts no writes'
  const cure =
    leaderSays(waiting) || (isCuredBySpares ? `. The group resumes automatically when ${haveCopied(eligible)}` : '')
  // Do not suggest removing hosts if a member has lost its data, because a separate finding gives the remedy for that
  // case.
  const giveUp = up.length === 0 || empty.length > 0 ? undefined : removeHosts(gone, context, seen)
  const without =
    context.hasQuorum && up.length > 0 && gone.length > 0 && giveUp === undefined && !isCuredBySpares
      ? run(
          'To continue with the remaining members only',
          commandOf(context, `reconfigure --to ${up.join(',')}`, group),
        )
      : undefined
  const needs = context.hasQuorum
    ? `${needed} ${needed === 1 ? 'is' : 'are'} needed`
    : 'all are needed while the config service is stopped'
  return {
    name: NAME,
    cause: `group ${group} is stopped: ${describeCount(members, 'member')}, and ${needs}. ${describeMissing(members, seen)}`,
    effect: `${effect}${cure}`,
    ...together(bringBack(gone, needed - up.length, 'replica', context, seen), giveUp, without),
  }
}
