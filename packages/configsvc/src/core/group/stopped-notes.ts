// Notices for the operator of a group that cannot continue automatically. Each gives the reason and a remedy.
import type { ConfigState, NodeId } from '@coppice/protocol'
import { serverCommandOf } from '@coppice/protocol/internal/helpers'
import type { AttemptPlan } from '../attempt/attempt.ts'
import { machineMismatch, type Detector } from '../liveness/detector.ts'
import type { Planned } from './plan.ts'
import type { Trigger } from './triggers.ts'

/**
 * Returns the operator notice for a group in which every member's data is older than the current epoch. This happens
 * when the data directories are replaced by old copies. No member then has a log from which a new epoch may start, so
 * no reconfiguration can help.
 */
export function tooOldNote({ group, epoch, members }: ConfigState, detector: Detector): string | undefined {
  const remembered = members.map((id) => detector.report(id)?.epoch ?? Infinity)
  const newest = Math.max(...remembered)
  if (newest >= epoch) return undefined
  return (
    `group ${group} is stopped: the data of ${members.join(', ')} is out of date. It ends in epoch ${newest}, but the group acknowledged writes ` +
    `in epoch ${epoch}, so it cannot continue from this data. Start at least one member with its newer data directory, ` +
    'and the others copy from it. To return to a backup instead, and lose all later writes, stop all servers, restore the ' +
    'directories of all config servers and replicas from it, run "coppice reset-cluster-id" on them, and start them'
  )
}

export function tooFewNote(
  chosen: ConfigState,
  detector: Detector,
  able: readonly NodeId[],
  least: number,
  trigger: Trigger,
  /** Why the spares cannot help, or ''. */
  obstacle: string,
): Pick<Planned, 'note' | 'shortage'> {
  const gone = chosen.members.filter((id) => !able.includes(id))
  const mismatches = chosen.servers.flatMap(({ id }) => {
    const why = machineMismatch(detector, able, id)
    return why === undefined ? [] : [`${id} ${why}`]
  })
  // One example keeps the remedy within the length of a status note.
  const reasons = [trigger.detail, obstacle || mismatches[0]].filter(Boolean).join('; ')
  const have =
    able.length === 0 ? 'no member is healthy' : `only ${able.join(', ')} ${able.length === 1 ? 'is' : 'are'} healthy`
  const reason = `${have}, but ${least} of its members are needed (${reasons})`
  const remedy = `Start ${gone.join(', ')} again, or continue with the remaining members: ${serverCommandOf(`reconfigure --to ${able.join(',') || 'ID,…'}`, chosen.group)}`
  return { note: `group ${chosen.group} is stopped: ${reason}. ${remedy}`, shortage: { reason, remedy } }
}

/** Returns the notice for a group that needs no operator, because other replicas copy the state of the members `left`. */
export function copyNote(
  { group }: ConfigState,
  plan: AttemptPlan | undefined,
  left: readonly NodeId[],
): string | undefined {
  if (plan === undefined) return undefined
  const ids = plan.next.filter((id) => !left.includes(id))
  const names = ids
    .map((id) => (plan.rebuilds?.includes(id) === true ? `${id}, which has lost data,` : id))
    .join(' and ')
  return `group ${group} is stopped until ${names} ${ids.length === 1 ? 'has' : 'have'} copied the state from ${left[0]}`
}
