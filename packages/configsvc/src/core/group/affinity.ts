// Decides whether the primary role should move to the zone that sends the most writes. That zone must send far more
// writes than the primary's zone in each part of a time window. After a move, the role does not move again for a while.
// The delay is longer if an operator chose the primary. None of this state is stored, so a new leader waits as if the
// last change had just happened.
import type { ConfigState, Millis, NodeId, Report } from '@coppice/protocol'
import { AFFINITY_FACTOR, AFFINITY_MIN_WRITES, AFFINITY_PARTS } from '../tuning.ts'
import type { Detector } from '../liveness/detector.ts'
import { dialable, unwell } from './triggers.ts'

type Counts = ReadonlyMap<string, number>

export interface Favoured {
  readonly to: NodeId
  /** A message for the history of epochs. */
  readonly detail: string
}

export class PrimaryAffinity {
  /** No handover is proposed before this time. */
  #pausedUntil: Millis
  /** The total number of writes by zone, as reported by the current primary. Undefined before its first report. */
  #newest: Counts | undefined
  /** The time and the write totals at the start of the current part of the measurement window. */
  #from: { readonly at: Millis; readonly counts: Counts } | undefined
  /** The number of writes by zone, for each of the most recently completed parts of the measurement window. */
  #parts: Counts[] = []

  /** Called when this server is elected as the leader. */
  constructor(now: Millis, chosen: ConfigState) {
    const { pauseMs, operatorMs } = chosen.params.affinity
    this.#pausedUntil = now + (chosenByOperator(chosen) ? Math.max(pauseMs, operatorMs) : pauseMs)
  }

  onReport(now: Millis, { server, epoch, leading, writes }: Report, chosen: ConfigState): void {
    if (chosen.params.affinity.mode === 'off') return this.#forget()
    if (writes === undefined || !leading || epoch !== chosen.epoch || server.id !== chosen.members[0]) return
    // Keep the highest total for each zone, because totals only grow and reports can arrive out of order.
    const counts = new Map(this.#newest)
    for (const { zone, operations } of writes) counts.set(zone, Math.max(operations, counts.get(zone) ?? 0))
    this.#newest = counts
    this.#from ??= { at: now, counts }
    if (now - this.#from.at < chosen.params.affinity.windowMs / AFFINITY_PARTS) return
    const before = this.#from.counts
    const part = new Map([...counts].map(([zone, total]) => [zone, total - (before.get(zone) ?? 0)]))
    this.#parts = [...this.#parts, part].slice(-AFFINITY_PARTS)
    this.#from = { at: now, counts }
  }

  /** The member that should become the primary, or undefined if no change is needed or it is too early to decide. */
  favoured(now: Millis, chosen: ConfigState, detector: Detector): Favoured | undefined {
    if (chosen.params.affinity.mode === 'off' || now < this.#pausedUntil || this.#parts.length < AFFINITY_PARTS)
      return undefined
    // A handover needs every member, so all members must be healthy.
    if (!chosen.members.every((id) => near(now, chosen, detector, id))) return undefined
    const zoneById = new Map(chosen.servers.map(({ id, zone }) => [id, zone ?? '']))
    const [primary, ...backups] = chosen.members
    const home = zoneById.get(primary!)!
    const ahead = dialable(detector, backups).filter((id) => this.#isFarAhead(zoneById.get(id)!, home))
    if (ahead.length === 0) return undefined
    const writes = (id: NodeId): number => this.#total(zoneById.get(id)!)
    const to = ahead.reduce((best, id) => (writes(id) > writes(best) ? id : best))
    const at = home === '' ? 'where the primary stands' : `in ${home}`
    const detail = `${writes(to)} writes in ${zoneById.get(to)!}, ${this.#total(home)} ${at}: ${to} leads`
    return { to, detail }
  }

  /** Records the start of a handover. The next handover is delayed whether or not this handover succeeds. */
  begun(now: Millis, chosen: ConfigState): void {
    this.#rest(now + chosen.params.affinity.pauseMs)
  }

  /** Resets the write totals, because the primary of a new epoch counts from zero. */
  activated(now: Millis, chosen: ConfigState): void {
    this.#forget()
    if (chosen.history.at(-1)?.cause === 'operator') this.operatorChose(now, chosen)
  }

  /** Records that an operator chose the primary, which delays the next automatic handover. */
  operatorChose(now: Millis, chosen: ConfigState): void {
    this.#rest(now + chosen.params.affinity.operatorMs)
  }

  #forget(): void {
    this.#newest = undefined
    this.#from = undefined
    this.#parts = []
  }

  #rest(until: Millis): void {
    this.#pausedUntil = Math.max(this.#pausedUntil, until)
  }

  #isFarAhead(zone: string, home: string): boolean {
    if (zone === '' || zone === home) return false
    const least = (part: Counts): number => Math.max(AFFINITY_MIN_WRITES, AFFINITY_FACTOR * (part.get(home) ?? 0))
    return this.#parts.every((part) => (part.get(zone) ?? 0) >= least(part))
  }

  #total(zone: string): number {
    return this.#parts.reduce((sum, part) => sum + (part.get(zone) ?? 0), 0)
  }
}

/** Whether an operator chose the current primary. */
function chosenByOperator({ history, members }: ConfigState): boolean {
  for (let i = history.length - 1; i >= 0 && history[i]!.members[0] === members[0]; i--)
    if (history[i]!.cause === 'operator') return true
  return false
}

/** Whether a member is healthy and serves the chosen epoch. Such a member has every committed entry. */
function near(now: Millis, chosen: ConfigState, detector: Detector, id: NodeId): boolean {
  const report = detector.freshReport(now, id)
  if (report === undefined || unwell(detector, now, id) !== undefined || report.trouble !== undefined) return false
  return report.epoch === chosen.epoch && report.activated && report.sealedFor <= chosen.epoch
}
