// Notices for the operator of a group that cannot continue automatically. Each gives the reason and a remedy.
import { groupOptionOf, type ConfigState, type Millis, type NodeId } from '@coppice/protocol'
import type { AttemptPlan } from '../attempt/attempt.js'
import { machineMismatch, type Detector } from '../liveness/detector.js'
import type { Trigger } from './triggers.js'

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
    'and "coppice status" shows the next step. To return to a backup instead, and lose all later writes, stop all servers, restore the ' +
    'directories of all config servers and replicas from it, run "coppice reset-cluster-id" on them, and start them'
  )
}

/**
 * Returns the operator notice for a group in which some members' data is older than the current epoch, while other
 * members are up to date. Only each member's latest report is considered, even if an earlier report showed outdated
 * data. This is safe because SEAL checks the members again.
 */
export function partlyOldNote(
  { group, epoch, members }: ConfigState,
  detector: Detector,
  now: Millis,
): string | undefined {
  const up = members.filter((id) => detector.alive(now, id) && detector.report(id) !== undefined)
  const old = up.filter((id) => detector.report(id)!.epoch < epoch && detector.lostData(now, id))
  const whole = up.filter((id) => {
    const report = detector.report(id)!
    return report.epoch === epoch && report.durableIndex >= detector.leastNext(epoch, id)
  })
  if (old.length === 0 || whole.length === 0) return undefined
  return (
    `group ${group} is stopped: the data of ${old.join(', ')} is out of date, and that of ${whole.join(', ')} is current. Continue with the current data: ` +
    `coppice reconfigure --to ${whole.join(',')}${groupOptionOf(group)}, then add the others again: coppice replica add ${old.join(' ')}${groupOptionOf(group)}`
  )
}

export function tooFewNote(
  chosen: ConfigState,
  detector: Detector,
  able: readonly NodeId[],
  least: number,
  trigger: Trigger,
): string {
  const gone = chosen.members.filter((id) => !able.includes(id))
  const mismatches = chosen.servers.flatMap(({ id }) => {
    const why = machineMismatch(detector, able, id)
    return why === undefined ? [] : [`${id} ${why}`]
  })
  // One example keeps the remedy within the length of a status note.
  const reasons = [trigger.detail, ...mismatches.slice(0, 1)].join('; ')
  const have =
    able.length === 0 ? 'no member is healthy' : `only ${able.join(', ')} ${able.length === 1 ? 'is' : 'are'} healthy`
  return (
    `group ${chosen.group} is stopped: ${have}, but ${least} of its members are needed (${reasons}). ` +
    `Start ${gone.join(', ')} again, or continue with the remaining members: coppice reconfigure --to ${able.join(',') || 'ID,…'}${groupOptionOf(chosen.group)}`
  )
}

/** M8: returns the notice for a group that needs no operator, because its outdated member is being rebuilt. */
export function rebuildNote({ group }: ConfigState, plan: AttemptPlan | undefined): string | undefined {
  if (plan?.rebuilds === undefined) return undefined
  return `group ${group} is stopped until ${plan.rebuilds}, which has lost data, has copied the state from ${plan.next[0]}`
}
