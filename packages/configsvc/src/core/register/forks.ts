// Recognizes two histories of one group (PROTOCOL M6). They arise only if an outdated copy of a store took part while
// no server that knew better could be reached.
import { epochAt, lastOf } from '@coppice/protocol'
import type { Accepted, ConfigState, EpochSummary, Index, Lineage, NodeId, Report } from '@coppice/protocol'
import { compareAccepted } from './ballot.ts'

/** Whether `value` cannot have been derived from `earlier`, because one lacks an active epoch of the other. */
export function lacksEpochOf(value: ConfigState, earlier: ConfigState): boolean {
  if (hasSkippedEpochOf(earlier, value)) return true
  return earlier.history.some((summary) => {
    const same = value.history.find(({ epoch }) => epoch === summary.epoch)
    if (same === undefined) return wasActive(earlier, summary) && remembers(value, summary.epoch)
    if (same.start !== summary.start) return true
    return !isGap(same) && !isGap(summary) && same.members.join() !== summary.members.join()
  })
}

/** Whether `value` has passed over an epoch of the newer `other`. Once a number is reserved, no lower one is proposed. */
function hasSkippedEpochOf(value: ConfigState, other: ConfigState): boolean {
  const isSkipped = (epoch: number): boolean =>
    epoch < value.epoch && remembers(value, epoch) && value.history.every((e) => e.epoch !== epoch)
  return other.history.some(({ epoch }) => isSkipped(epoch))
}

/**
 * Whether `value` has only missed epochs of `other`, and has begun none of its own. It can have the higher ballot
 * nevertheless, if its acceptor has formed a quorum with an outdated copy.
 */
export function isBehind(value: ConfigState, other: ConfigState): boolean {
  const votersOf = ({ configServers }: ConfigState): string => configServers.map(({ storeId }) => storeId).join()
  return (
    (other.history.some(({ epoch }) => epoch === value.epoch) || isInGap(other, value.epoch)) &&
    lacksEpochOf(value, other) &&
    !lacksEpochOf(other, value) &&
    votersOf(value) === votersOf(other)
  )
}

/** Whether neither value can continue the history of both. `value` has the higher ballot. */
export function hasDiverged(value: ConfigState, earlier: ConfigState): boolean {
  return lacksEpochOf(value, earlier) && !isBehind(value, earlier)
}

/** Whether, in any group, the newer of two acceptors' values `conflicts` with the older one. */
export function areForked(ours: readonly Accepted[], theirs: readonly Accepted[], conflicts = lacksEpochOf): boolean {
  const byGroup = new Map(ours.map((a) => [a.value.group, a]))
  return theirs.some((b) => {
    const a = byGroup.get(b.value.group)
    const order = a === undefined ? 0 : compareAccepted(a, b)
    return order > 0 ? conflicts(a!.value, b.value) : order < 0 && conflicts(b.value, a!.value)
  })
}

type ReportOf = (id: NodeId) => Report | undefined

/**
 * Whether a replica has entries that the register's history does not have. `reportOf` returns a server's current
 * report. The result is certain only at a leader that a quorum has confirmed since the report arrived.
 */
export function hasOtherHistory(s: ConfigState, report: Report, reportOf: ReportOf): boolean {
  return wroteInOtherEpoch(s, report, reportOf) || committedInOtherEpoch(s, report, reportOf)
}

/** The first index at which the two histories differ, if they part within an epoch of which the replica was a member. */
export function forkIndexOf(s: ConfigState, { committedIn, commitIndex, server }: Report): Index | undefined {
  const shared = s.history.find(({ epoch, start }) => epoch === committedIn?.[0] && start === committedIn[1])
  const end = shared?.members.includes(server.id) === true ? endOf(s, shared.epoch) : Infinity
  return commitIndex > end ? end : undefined
}

/** The group's log has no entry of `epoch` from this index on. */
function endOf({ history }: ConfigState, epoch: number): Index {
  return history.find((e) => e.epoch > epoch)?.start ?? Infinity
}

/** Judges the replica's own epoch. Its entries prove that it was active. */
function wroteInOtherEpoch(s: ConfigState, report: Report, reportOf: ReportOf): boolean {
  const { epoch, entriesFrom, server } = report
  if (entriesFrom === undefined || !remembers(s, epoch)) return false
  if (epoch === s.epoch) return report.checkpointId !== s.checkpointId
  if (epoch > s.epoch) return runsWithout(s, report, reportOf)
  return !s.history.some((e) => e.epoch === epoch && e.start === entriesFrom && e.members.includes(server.id))
}

/** Judges the epoch of the last committed entry, which the replica may have left, or only have copied. */
function committedInOtherEpoch(s: ConfigState, report: Report, reportOf: ReportOf): boolean {
  const { committedIn, server } = report
  if (committedIn === undefined || !remembers(s, committedIn[0])) return false
  const [epoch, start] = committedIn
  if (epoch > s.epoch) return runsWithout(s, report, reportOf)
  if (report.commitIndex > endOf(s, epoch)) return true
  const summary = s.history.find((e) => e.epoch === epoch)
  // The group's log may have an epoch that a rolled-back register lacks. The replica compares the logs when it joins.
  if (summary === undefined) return false
  if (summary.start !== start) return true
  if (summary.members.includes(server.id)) return false
  // Two histories can give an epoch the same number and start. The replica's own epoch shows to which one it belongs.
  if (report.epoch > s.reservedEpoch) return !s.members.includes(server.id) && runsWithout(s, report, reportOf)
  if (!remembers(s, report.epoch)) return false
  return s.history.some((e) => e.epoch === report.epoch && !e.members.includes(server.id))
}

/** For a replica that is ahead of the register. Unless the group runs without it, the next epoch continues its log. */
function runsWithout(s: ConfigState, { server }: Report, reportOf: ReportOf): boolean {
  const isAtHome = s.servers.some(({ id, address }) => id === server.id && address === server.address)
  const others = s.members.filter((id) => id !== server.id || isAtHome)
  const runs = (id: NodeId): boolean => id !== server.id && reportOf(id)?.checkpointId === s.checkpointId
  return others.length > 0 && others.every(runs) && reportOf(s.members[0]!)?.leading === true
}

/** An accepted value may propose an epoch that was never chosen. Any later change proves that it was. */
function wasActive(value: ConfigState, { epoch, writePauseMs }: EpochSummary): boolean {
  return epoch < value.reservedEpoch || writePauseMs !== null
}

function remembers(s: ConfigState, epoch: number): boolean {
  return s.history.length > 0 && s.history[0]!.epoch <= epoch && !isInGap(s, epoch)
}

/**
 * The entry that the history needs before an epoch that continues this log, if the log has entries of epochs that a
 * rolled-back register lacks. Without it, the register would seem to have passed over those epochs.
 */
export function gapBefore(s: ConfigState, lineage: Lineage, end: Index): EpochSummary[] {
  if (s.epoch === 0 || epochAt(lineage, end - 1) <= s.epoch) return []
  const [epoch, start] = lastOf(lineage)
  const detail = `the config servers had lost the epochs after ${s.epoch}, but a replica had their log`
  return [{ epoch, members: [], start, cause: 'failover', detail, catchUp: [], writePauseMs: null, readPauseMs: null }]
}

/** A gap stands for its own epoch and all since the entry before it. Their members are unknown. */
function isGap({ members }: EpochSummary): boolean {
  return members.length === 0
}

function isInGap({ history }: ConfigState, epoch: number): boolean {
  const next = history.find((summary) => summary.epoch >= epoch)
  return next !== undefined && isGap(next)
}
