// How long a server may be silent (PROTOCOL 2.8, S1 and S3). These functions are pure.
import { CURRENT_MS, IDLE_REPORTS_PER_FAIL_MS, RECENT_MS, timeoutsOf } from '@coppice/protocol'
import type { Millis, NodeId, Report } from '@coppice/protocol'
import { ALLOWANCE_FACTOR, MARGIN, PROMPT_MS } from '../tuning.ts'
import { candidatesOf } from '../group/preference.ts'
import type { Evidence } from './evidence.ts'

/** The time at which `id` will count as dead unless it sends a message. */
export function deadlineOf(e: Evidence, id: NodeId): Millis {
  // Only a member gets the benefit of the doubt. Any other server must be prompt to become one.
  if (!e.judge.chosen.members.includes(id)) return Math.min(e.silentSince(id) + e.failMs, e.goneAt(id))
  return Math.min(e.silentSince(id) + timeoutOf(e, id), frozenAt(e, id), e.goneAt(id))
}

/** S1: T_fail, or the longest timeout while the judge or most of the other replicas are overloaded. */
export function timeoutOf(e: Evidence, id: NodeId): Millis {
  const { now, chosen, health } = e.judge
  const others = candidatesOf(chosen).flatMap((other) =>
    other === id ? [] : (e.report(other, RECENT_MS)?.timing ?? []),
  )
  const overloaded = others.filter((t) => t.overloaded)
  const isOverload = health.stalls.isOverloaded(now) || 2 * overloaded.length > others.length
  return Math.max(e.failMs, isOverload ? timeoutsOf(chosen).maxFailMs : 0)
}

/** S3: the earlier deadline of a member that its prompt peers miss too, or Infinity. */
function frozenAt(e: Evidence, id: NodeId): Millis {
  const { members, epoch, params } = e.judge.chosen
  const reportOf = (server: NodeId): Report | undefined => e.report(server, e.failMs)
  const isPrimary = id === members[0]
  const witnesses = (isPrimary ? members.slice(1) : members.slice(0, 1)).map(reportOf)
  if (witnesses.length === 0 || witnesses.some((w) => w?.timing?.overdue !== id || w.epoch !== epoch)) return Infinity
  const suspect = reportOf(id)
  // Without a third server, the group could not go on anyway.
  if (suspect?.timing === undefined || candidatesOf(e.judge.chosen).filter(reportOf).length < 3) return Infinity
  const { load = [], lateMs } = suspect.timing
  // The commit of a snapshot stalls a disk without warning.
  const ms = timeoutsOf(e.judge.chosen).minFailMs * (isPrimary || load.includes('disk') ? MARGIN : 1)
  const ownMs = e.judge.health.stalls.recent.over(e.judge.now, CURRENT_MS).max
  // A busy process has rare pauses, such as those of the garbage collector, that far exceed its usual ones.
  const stallMs = Math.max(ownMs, load.includes('cpu') ? lateMs : 0)
  if (ALLOWANCE_FACTOR * stallMs > ms || timeoutOf(e, id) > e.failMs) return Infinity
  const jitterMs = Math.max(...[suspect, ...witnesses].map((report) => report!.timing!.jitterMs))
  // An earlier verdict on a member that holds a lease would gain nothing, because the lease must expire first (L4).
  const leaseMs = suspect.nonce === '' ? 0 : (suspect.leaseMs ?? params.leaseMs)
  // A process that still reports for another group is not frozen.
  return Math.max(e.silentSince(id), e.processHeardAt(id)) + Math.max(ms, ALLOWANCE_FACTOR * jitterMs, leaseMs)
}

/** S5: whether a server is down, or its report is so late that a member would count as frozen. */
export function isInterrupted(e: Evidence, id: NodeId): boolean {
  const { now, chosen } = e.judge
  const intervalMs = Math.max(chosen.params.renewMs, e.failMs / IDLE_REPORTS_PER_FAIL_MS)
  return now >= Math.min(deadlineOf(e, id), e.silentSince(id) + intervalMs + timeoutsOf(chosen).minFailMs)
}

/** Whether the report shows a replica that has work to do and does it without delay. */
export function isPrompt(report: Report | undefined): boolean {
  if (report?.timing === undefined || (report.idle ?? report.rests) === true) return false
  const { overloaded, jitterMs } = report.timing
  return !overloaded && jitterMs <= PROMPT_MS
}
