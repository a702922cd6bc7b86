// Finds standbys that hold no live copy, and groups that are away from the members that an operator has named.
import { findCondition, MAX_STANDBY_LAG_MS, type Liveness } from '@coppice/protocol'
import { isClusterSize } from '@coppice/protocol/internal/helpers'
import { listOf, type Finding } from '../finding.ts'
import { bringBack, commandOf, manually, removeHosts, run, together, type Context, type Remedy } from '../remedies.ts'
import type { GroupHealth } from '../view/group-health.ts'
import { describeSilence } from '../view/server-summary.ts'

const NAME = 'standby'

export function standbyFindings(
  { group, seen }: GroupHealth,
  liveness: Liveness | undefined,
  context: Context,
): Finding[] {
  const { nonVoting = [], members = [], down = [] } = liveness?.groups[group] ?? {}
  // A failed standby that could have stepped in is reported like a spare.
  const gone = nonVoting.filter((id) => down.includes(id) && !members.includes(id))
  const silent = gone.map((id) => ({
    cause: describeSilence([id], seen),
    effect: `Its copy of group ${group} is not kept up to date`,
    ...together(bringBack([id], 1, 'replica', context, seen), removeHosts([id], context, seen)),
  }))
  const behind = seen.flatMap((server) => {
    const { id, standbyLagMs = 0 } = server
    const stuck = findCondition(server, 'standby-stuck')
    if (standbyLagMs <= MAX_STANDBY_LAG_MS || gone.includes(id)) return []
    const copying = findCondition(server, 'copying')
    return {
      cause: `standby ${id} is ${Math.round(standbyLagMs / 1_000)} s behind group ${group}${stuck === undefined ? '' : `, and ${stuck.message}`}`,
      effect: 'Its stale reads are that old, and a recovery from it would lose the writes of that time',
      ...(copying === undefined
        ? manually(`Check the free space of ${id}, and its link to the members. It catches up by itself`)
        : { next: `Wait: it is ${copying.message}` }),
    }
  })
  return [...silent, ...behind].map((finding) => ({ name: NAME, ...finding, groups: [group] }))
}

/** These are advice, because the group has all its members. Other findings report a preferred member that is down. */
export function preferenceFindings(liveness: Liveness | undefined, context: Context): Finding[] {
  return Object.entries(liveness?.groups ?? {}).flatMap(([group, each]) => {
    const { members, preferred, wanted } = each
    const others = members.filter((id) => preferred?.includes(id) === false)
    if (others.length === 0 || members.length < wanted) return []
    const away = preferred!.filter((id) => !members.includes(id))
    const instead = away.length === 0 ? 'a replica that was removed' : listOf(away)
    return {
      name: 'preferred-members',
      cause: `group ${group} is away from its preferred members: it has ${listOf(others)} instead of ${instead}`,
      effect: `Its writes wait for ${listOf(others)}`,
      groups: [group],
      ...remedyFor(group, liveness!, away, context),
      isAdvice: true,
    }
  })
}

function remedyFor(group: string, liveness: Liveness, away: readonly string[], context: Context): Remedy {
  const { members, preferred = [], namedStandbys = [], eligible, up, wanted } = liveness.groups[group]!
  const command = (to: readonly string[]): string => {
    const standbys = namedStandbys.filter((id) => !to.includes(id))
    return commandOf(
      context,
      `reconfigure --to ${to.join()}${standbys.length === 0 ? '' : ` --standby ${standbys.join()}`}`,
      group,
    )
  }
  if (preferred.length < wanted) {
    const voters = liveness.configServers.up.length + liveness.configServers.down.length
    if (context.by === 'run' && !isClusterSize(voters))
      return run(
        'The next host that gets a vote takes that place. Add one with "coppice join", using the line from',
        commandOf(context, 'invite'),
      )
    // Naming a standby that has stepped in would make it a member for good.
    const next = [...new Set([...members, ...eligible])].filter((id) => !namedStandbys.includes(id)).slice(0, wanted)
    if (next.length < wanted)
      return manually('Start one more replica, and name it as a member with "coppice reconfigure"')
    const arePresent = next.every((id) => members.includes(id))
    return run(`Name the members again${arePresent ? ', or keep the present ones' : ''}`, command(next))
  }
  if (away.some((id) => !up.includes(id)))
    return manually(`The group returns by itself once ${listOf(away)} runs again`)
  return run('The group returns by itself after a probation. To return now', command(preferred))
}
