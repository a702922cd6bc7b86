// Follows the verdicts on a group's servers over time (PROTOCOL 2.8, S4, S5), and asks for the evidence that commits do
// not yield. Removed members follow the log as standbys. A healthy group sends nothing extra.
import { RECENT_MS, timeoutsOf } from '@coppice/protocol'
import type { Millis, NodeId, SlowServer } from '@coppice/protocol'
import { entryOf } from '../attempt/attempt.js'
import { canStandBy } from '../compat/timing.js'
import { commitWaits } from '../liveness/delays.js'
import type { Detector } from '../liveness/detector.js'
import { verdictOf } from '../liveness/verdict.js'
import type { Outbox } from '../outbox.js'
import { LEARN_REPEAT_MS, MARGIN, MAX_EXCUSED_MS, SLOW_FOR_MS, SLOW_PROBATION } from '../tuning.js'
import { Probation, type Offence } from './probation.js'

export class SlowServers {
  readonly probation = new Probation()
  /** The members that have been slow for long enough, and the standbys that are kept out as slow. */
  servers: readonly SlowServer[] = []
  /** Whether the primary reports that writes are delayed. */
  isFelt = false
  /** A primary whose link has been saturated for so long that another member should try. */
  saturated: NodeId | undefined
  wakeAt: Millis = Infinity
  readonly #detector: Detector
  readonly #out: Outbox
  #slowSince = new Map<NodeId, Millis>()
  readonly #saturations = new Map<NodeId, { readonly since: Millis; seenAt: Millis }>()
  #triedAt: Millis = -Infinity
  #dueAt: Millis = -Infinity

  constructor(detector: Detector, out: Outbox) {
    this.#detector = detector
    this.#out = out
  }

  /** Called after reports and ticks. `joining` are the servers of the running attempt. */
  compare(joining: readonly NodeId[] = []): void {
    const detector = this.#detector
    const { now, chosen } = detector.judge
    if (now < this.#dueAt) return
    this.wakeAt = Infinity
    if (chosen.members.length === 0) return
    this.#dueAt = now + LEARN_REPEAT_MS
    const { group, epoch, members } = chosen
    const slowMs = timeoutsOf(chosen).slowMs || Infinity
    const { timing, idle, rests } = detector.freshReport(now, members[0]!) ?? {}
    this.isFelt = (idle ?? rests) !== true && (timing?.commits?.worstMs ?? 0) >= slowMs
    // S4: a thin link prolongs a reconfiguration, during which nothing is measured. That is no end of its saturation.
    const isPaused = joining.length > 0 && commitWaits(detector).length === 0
    // The measurements have gaps, for example when backups join or leave.
    for (const [id, saturation] of this.#saturations)
      if (now - saturation.seenAt >= RECENT_MS) this.#saturations.delete(id)
      else if (isPaused) saturation.seenAt = now
    this.servers = [...this.#slowMembers(), ...this.probation.watched.flatMap((each) => this.#observe(each))]
    const standbys = this.probation.watched.filter(({ id }) => detector.alive(now, id) && !joining.includes(id))
    const source = entryOf(chosen, members[0]!)
    for (const { id } of standbys)
      this.#out.send(id, { kind: 'learn', group, attempt: `standby-${epoch}`, epoch, source, standby: true })
    // If commits wait for every backup, only the paths between the backups can show whether the primary is at fault.
    const isUnclear = this.isFelt && members.length > 2 && commitWaits(detector).every(({ highMs }) => highMs >= slowMs)
    if (isUnclear) for (const id of members) this.#out.send(id, { kind: 'measure', group, servers: members })
    if (isUnclear || standbys.length > 0) this.wakeAt = this.#dueAt
  }

  #slowMembers(): SlowServer[] {
    const { now, chosen } = this.#detector.judge
    const before = this.#slowSince
    this.#slowSince = new Map()
    if (this.saturated !== undefined && this.saturated !== chosen.members[0]) this.#triedAt = now
    this.saturated = undefined
    return chosen.members.flatMap((id) => {
      const verdict = verdictOf(this.#detector, id)
      if (verdict.kind !== 'slow') return []
      if (verdict.isSaturated) {
        const { since = now } = this.#saturations.get(id) ?? {}
        this.#saturations.set(id, { since, seenAt: now })
        if (now - since < MAX_EXCUSED_MS) return []
        // Only a handover can show whether another member's link carries more. It would prolong a single large write.
        if (id === chosen.members[0]) {
          const isSteady = this.#detector.report(id)!.timing!.commits !== undefined
          if (isSteady && now - this.#triedAt >= SLOW_PROBATION.longestMs) this.saturated = id
          return []
        }
      }
      // The end of a saturation starts a new period, because the measurements take some time to follow.
      const since = before.get(id) ?? now
      this.#slowSince.set(id, since)
      if (!this.servers.some((server) => server.id === id)) {
        if (now - since < (this.isFelt ? SLOW_FOR_MS : RECENT_MS)) return []
        this.#out.event('memberSuspected', { group: chosen.group, id, why: verdict.why })
      }
      return [{ id, cause: verdict.cause, why: verdict.why }]
    })
  }

  /** Advances the probation of a standby, and returns the server if it is slow. */
  #observe({ id, offence }: { id: NodeId; offence: Offence }): SlowServer[] {
    const detector = this.#detector
    const { now, chosen } = detector.judge
    // An operator, or a group with too few members, may take a server that is on probation.
    if (chosen.members.includes(id) || (timeoutsOf(chosen).slowMs === 0 && offence !== 'stuck')) {
      this.probation.end(now, id)
      return []
    }
    const verdict = verdictOf(detector, id)
    // Reports disprove silence. Only the log can disprove the other faults.
    const needsProof =
      offence !== 'silent' && [id, chosen.members[0]!].every((each) => canStandBy(detector.report(each)))
    const trip = detector.report(id)?.timing?.roundTrips?.find((each) => each.id === chosen.members[0])
    // A standby exchanges fewer packets than a member, so their loss may show only in its longest waits.
    const usualMs = Math.max(
      timeoutsOf(chosen).slowMs,
      trip?.ms ?? 0,
      ...commitWaits(detector).map(({ highMs }) => highMs),
    )
    const isErratic = offence === 'slow' && (trip?.highMs ?? 0) > MARGIN * usualMs
    this.probation.observe(now, id, verdict.kind === 'healthy' && (!needsProof || trip !== undefined), !isErratic)
    if (verdict.kind === 'slow') return [{ id, cause: verdict.cause, why: verdict.why }]
    // Operators see the last cause for as long as it keeps the server out.
    const isKeptOut = verdict.kind === 'healthy' && this.probation.until(id) === Infinity
    return isKeptOut ? this.servers.filter((server) => server.id === id) : []
  }
}
