// Finds the member that keeps delaying a group's writes, and watches the servers on probation (PROTOCOL 2.8, S4, S5).
// The members probe each other only while there is such a question, so a healthy group sends nothing extra.
import { MAX_PROBED, timeoutsOf } from '@coppice/protocol'
import type { Millis, NodeId, SlowServer } from '@coppice/protocol'
import type { Detector } from '../liveness/detector.js'
import type { Judge } from '../liveness/lateness.js'
import type { Outbox } from '../outbox.js'
import { Delays } from './delays.js'
import { Probation } from './probation.js'

/** The interval between two comparisons of the servers, and between two requests to probe, in ms. */
const COMPARE_MS = 250
const MEASURE_MS = 500
/**
 * How long a member must be clearly the slowest, in ms. The first period applies while writes are delayed, and is longer
 * than any single stall affects the measurements.
 */
const SLOW_FOR_MS = 4_500
const UNFELT_SLOW_FOR_MS = 10_000
/** Measurements fluctuate, so an interruption does not restart the period. It takes back this multiple of its length. */
const INTERRUPTION_FACTOR = 2
/** A delay stands out if it is this multiple of the delays that the leader and the other servers report of themselves. */
const STANDS_OUT_FACTOR = 4
/** A server that was removed as slow must get below this fraction of the limits, or it would be removed again. */
const RECOVERED_PART = 3 / 4

/** A member that has been clearly the slowest for long enough. */
export interface SlowMember extends SlowServer {
  /** True if the primary reports that writes are delayed. */
  readonly isFelt: boolean
}

export class SlowServers {
  readonly probation = new Probation()
  member: SlowMember | undefined
  /** The servers on probation that are slow now. */
  excluded: readonly SlowServer[] = []
  readonly #host: Judge & { readonly out: Outbox }
  readonly #detector: Detector
  /** The member that was last clearly the slowest, and for how long it has been so without being busy. */
  #suspect: { readonly id: NodeId; forMs: Millis; isLogged: boolean } | undefined
  #comparedAt: Millis = -Infinity
  #measureAt: Millis = -Infinity
  #isProbing = false

  constructor(host: Judge & { readonly out: Outbox }, detector: Detector) {
    this.#host = host
    this.#detector = detector
  }

  get wakeAt(): Millis {
    return this.#isProbing ? this.#comparedAt + COMPARE_MS : Infinity
  }

  /** Called after reports and ticks. */
  compare(): void {
    const { now, chosen } = this.#host
    if (now < this.#comparedAt + COMPARE_MS) return
    const sinceMs = now - this.#comparedAt
    this.#comparedAt = now
    const delays = new Delays(now, chosen, this.#detector)
    const isFelt = this.#areWritesDelayed()
    this.#compareMembers(delays, isFelt, sinceMs)
    const watched = this.#watchProbation(delays)
    this.#isProbing = isFelt || watched.length > 0
    if (this.#isProbing && now >= this.#measureAt) this.#askToProbe(watched)
  }

  /** The least delay that makes `id` slow. When the others are late too, the limit rises with their delays (S1). */
  #limitFor(id: NodeId): Millis {
    const { slowMs } = timeoutsOf(this.#host.chosen)
    return slowMs === 0 ? Infinity : Math.max(slowMs, STANDS_OUT_FACTOR * this.#detector.latenessBeside(id))
  }

  /**
   * The lateness beside a member is a maximum, whereas its delay is a quartile. If the member's own maximum stands out,
   * one short stall of the leader must not excuse it.
   */
  #limitForMember(id: NodeId): Millis {
    const limitMs = this.#limitFor(id)
    const { lateMs = 0 } = this.#detector.report(id)?.timing ?? {}
    return lateMs >= limitMs ? timeoutsOf(this.#host.chosen).slowMs : limitMs
  }

  #areWritesDelayed(): boolean {
    const { now, chosen } = this.#host
    if (chosen.members.length < 2) return false
    const { timing, idle, rests } = this.#detector.freshReport(now, chosen.members[0]!) ?? {}
    const worstMs = (idle ?? rests) === true ? 0 : (timing?.commits?.worstMs ?? 0)
    return chosen.members.some((id) => worstMs >= this.#limitFor(id))
  }

  #compareMembers(delays: Delays, isFelt: boolean, sinceMs: Millis): void {
    const { chosen, out } = this.#host
    const [slow] = chosen.members.flatMap((id) => delays.slownessOf(id, this.#limitForMember(id)) ?? [])
    if (slow === undefined) return this.#interrupt(sinceMs)
    if (this.#suspect?.id !== slow.id) this.#suspect = { id: slow.id, forMs: 0, isLogged: false }
    else if (this.#detector.report(slow.id)?.timing?.busy !== true)
      this.#suspect.forMs += Math.min(sinceMs, 2 * COMPARE_MS)
    const isLasting = this.member?.id === slow.id || this.#suspect.forMs >= (isFelt ? SLOW_FOR_MS : UNFELT_SLOW_FOR_MS)
    this.member = isLasting ? { ...slow, isFelt } : undefined
    if (!isLasting || this.#suspect.isLogged) return
    this.#suspect.isLogged = true
    out.event('memberSuspected', { group: chosen.group, id: slow.id, why: slow.why })
  }

  /** No member has been clearly the slowest for `ms`. */
  #interrupt(ms: Millis): void {
    this.member = undefined
    if (this.#suspect === undefined) return
    this.#suspect.forMs = Math.min(this.#suspect.forMs, SLOW_FOR_MS) - INTERRUPTION_FACTOR * ms
    if (this.#suspect.forMs <= 0) this.#suspect = undefined
  }

  /** Returns the servers on probation that respond. */
  #watchProbation(delays: Delays): NodeId[] {
    const { now, chosen } = this.#host
    const { slowMs } = timeoutsOf(chosen)
    const responding: NodeId[] = []
    const excluded: SlowServer[] = []
    for (const { id, offence } of this.probation.watched) {
      // An operator, or a group with too few members, may take a server that is on probation.
      if (chosen.members.includes(id) || slowMs === 0) this.probation.end(now, id)
      else if (!this.#detector.alive(now, id)) this.probation.observe(now, id, false)
      else {
        responding.push(id)
        const slow =
          offence === 'slow' ? delays.slownessOf(id, slowMs, RECOVERED_PART) : delays.slownessOf(id, this.#limitFor(id))
        if (slow !== undefined) excluded.push(slow)
        const canBeProbed = this.#probes(id) && chosen.members.some((member) => this.#probes(member))
        this.probation.observe(now, id, slow === undefined && (delays.isProbed(id) || !canBeProbed))
      }
    }
    this.excluded = excluded
    return responding
  }

  /** Whether the server's release sends and answers probes. */
  #probes(id: NodeId): boolean {
    return this.#detector.report(id)?.timing !== undefined
  }

  #askToProbe(watched: readonly NodeId[]): void {
    const { now, chosen, out } = this.#host
    this.#measureAt = now + MEASURE_MS
    const members = chosen.members.filter((id) => this.#probes(id))
    const servers = [...members, ...watched.filter((id) => this.#probes(id))].slice(0, MAX_PROBED)
    // The servers on probation have nobody to probe, but must keep reporting on their own disks.
    for (const id of servers)
      out.send(id, { kind: 'measure', group: chosen.group, servers: members.includes(id) ? servers : [] })
  }
}
