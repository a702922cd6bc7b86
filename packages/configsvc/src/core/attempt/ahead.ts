// Finds the replicas that know of writes which the members lack (PROTOCOL M6). A rolled-back register names the members
// of an old epoch, while the newest log may be on a replica that became a member later.
import { epochAt } from '@coppice/protocol'
import type { ConfigState, Index, NodeId } from '@coppice/protocol'
import type { Detector } from '../liveness/detector.ts'
import type { SealReply } from './seal.ts'

/** The running non-members that know a later epoch than the register's, and have entries of it or beyond `end`. */
export function replicasAhead(s: ConfigState, detector: Detector, end = longestLogOf(s, detector)): NodeId[] {
  return s.servers.flatMap(({ id }) => {
    const report = s.members.includes(id) ? undefined : detector.freshReport(detector.judge.now, id)
    if (report === undefined || !detector.alive(detector.judge.now, id)) return []
    const { epoch, entriesFrom, committedIn, nextIndex } = report
    if (Math.max(epoch, committedIn?.[0] ?? 0) <= s.epoch) return []
    return nextIndex > end || (epoch > s.epoch && entriesFrom !== undefined) ? id : []
  })
}

function longestLogOf({ members }: ConfigState, detector: Detector): Index {
  return Math.max(0, ...members.map((id) => detector.report(id)?.nextIndex ?? 0))
}

/**
 * Whether a log has all entries below `committed` that the sealed `members` have. If not, the members have continued
 * another history, and the register is on their side. Only a member can show that, so one must have answered.
 */
export function continuesLogsOf(log: SealReply, members: readonly SealReply[], committed: Index): boolean {
  const hasCommitsOf = ({ lineage, nextIndex }: SealReply): boolean => {
    const last = Math.min(nextIndex, committed) - 1
    return epochAt(log.lineage, last) === epochAt(lineage, last)
  }
  return members.length > 0 && log.nextIndex >= committed && members.every(hasCommitsOf)
}

/** Orders logs by their last entries. An epoch that was only entered says nothing about which history is newer. */
export function compareLastEntries(a: SealReply, b: SealReply): number {
  return epochAt(a.lineage, a.nextIndex - 1) - epochAt(b.lineage, b.nextIndex - 1) || a.nextIndex - b.nextIndex
}
