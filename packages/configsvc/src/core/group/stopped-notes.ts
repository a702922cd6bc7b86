// Notices for the operator of a group that cannot continue automatically. Each gives the reason and a remedy.
import { groupOptionOf, type ConfigState, type Millis, type NodeId } from '@coppice/protocol'
import type { Detector } from '../liveness/detector.js'
import type { Trigger } from './triggers.js'

/**
 * Every member has lost epochs that were active, which happens when old copies of the directories are put back. No
 * member may be a source, so no reconfiguration can help.
 */
export function tooOldNote({ group, epoch, members }: ConfigState, detector: Detector): string | undefined {
  const remembered = members.map((id) => detector.report(id)?.epoch ?? Infinity)
  const newest = Math.max(...remembered)
  if (newest >= epoch) return undefined
  return (
    `group ${group} is stopped: the data of ${members.join(', ')} is older than the group. It ends in epoch ${newest}, and epoch ${epoch} has run, ` +
    'whose writes were acknowledged. No change of members goes on with older data. One member with its newer data directory is enough: start it ' +
    'with that, and "coppice status" tells how to go on. To go back to a backup instead, and lose what was written after it, stop all servers, restore the ' +
    'directories of all config servers and replicas from it, run "coppice restored" on them, and start them'
  )
}

/**
 * Some members have lost epochs that were active, and others have the newest one. Only the current reports count, even
 * if a member was outdated a moment ago; SEAL checks again.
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
    `group ${group} is stopped: the data of ${old.join(', ')} is older than the group, that of ${whole.join(', ')} is not. Go on with the newer data: ` +
    `coppice reconfigure --to ${whole.join(',')}${groupOptionOf(group)}, then let the others learn from it: coppice replica add ${old.join(' ')}${groupOptionOf(group)}`
  )
}

export function tooFewNote(chosen: ConfigState, able: readonly NodeId[], least: number, trigger: Trigger): string {
  const gone = chosen.members.filter((id) => !able.includes(id))
  const have =
    able.length === 0 ? 'no member is well' : `only ${able.join(', ')} ${able.length === 1 ? 'is' : 'are'} well`
  return (
    `group ${chosen.group} is stopped: ${have}, ${least} of its members are needed (${trigger.detail}). ` +
    `Start ${gone.join(', ')} again; or go on with what is there: coppice reconfigure --to ${able.join(',') || 'ID,…'}${groupOptionOf(chosen.group)}`
  )
}
