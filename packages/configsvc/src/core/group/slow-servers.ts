// Applies the lag rule over time (PROTOCOL 2.8, S4, S5): a member leaves when it has used up its budget, and a server
// on probation returns after a clean period. A healthy group sends nothing extra.
import { MAX_PROBED, timeoutsOf } from '@coppice/protocol'
import type { Millis, NodeId, SlowServer } from '@coppice/protocol'
import { entryOf } from '../attempt/attempt.ts'
import type { Detector } from '../liveness/detector.ts'
import { answerMs, describeLag, fillsLink, lags } from '../liveness/lag.ts'
import { isInterrupted } from '../liveness/timeouts.ts'
import type { Outbox } from '../outbox.ts'
import { LAG_BUDGET_MS, LEARN_REPEAT_MS, SLOW_PROBATION } from '../tuning.ts'
import { Probation, type Fault } from './probation.ts'

export class SlowServers {
  readonly probation = new Probation()
  /** The members that have used up their budgets, and the servers on probation that are kept out as slow. */
  servers: readonly SlowServer[] = []
  /** Whether the primary reports that writes are delayed. */
  isFelt = false
  /** A primary that lags because its writes fill its link. Only a handover shows whether another link carries more. */
  saturated: NodeId | undefined
  wakeAt: Millis = Infinity
  readonly #detector: Detector
  readonly #out: Outbox
  /** The fraction of its budget that each member has used. */
  #used = new Map<NodeId, number>()
  /** The primary that was `saturated` just before or during the running attempt, which may itself end that condition. */
  #handingOver: NodeId | undefined
  #handedOverAt: Millis = -Infinity
  #comparedAt: Millis = -Infinity

  constructor(detector: Detector, out: Outbox) {
    this.#detector = detector
    this.#out = out
  }

  /** Called after reports and ticks. `joining` are the servers of the running attempt. */
  compare(joining: readonly NodeId[] = []): void {
    const detector = this.#detector
    const { now, chosen } = detector.judge
    const { group, epoch, members } = chosen
    const [primary] = members
    if (now < this.#comparedAt + LEARN_REPEAT_MS) return
    this.wakeAt = Infinity
    if (primary === undefined) return
    const slowMs = timeoutsOf(chosen).slowMs || Infinity
    const { timing, idle, rests } = detector.freshReport(now, primary) ?? {}
    this.isFelt = (idle ?? rests) !== true && (timing?.commits?.worstMs ?? 0) >= slowMs
    this.servers = [
      ...this.#overBudget(joining.length > 0),
      ...this.probation.watched.flatMap((each) => this.#observe(each)),
    ]
    this.#comparedAt = now
    this.probation.observeOutages(now, (id) => isInterrupted(detector, id))
    const onProbation = this.probation.watched.flatMap(({ id }) => (detector.alive(now, id) ? id : []))
    const learn = { kind: 'learn', group, attempt: `standby-${epoch}`, epoch, standby: true } as const
    for (const id of onProbation)
      if (!joining.includes(id)) this.#out.send(id, { ...learn, source: entryOf(chosen, primary) })
    // Probes stand in for acknowledgements: on probation, and among all members if no backup is known to be prompt.
    const isUnclear = this.isFelt && members.length > 2 && (answerMs(detector, primary, 'highMs') ?? Infinity) >= slowMs
    if (!isUnclear && onProbation.length === 0) return
    const all = [...members, ...onProbation].slice(0, MAX_PROBED)
    for (const id of isUnclear ? members : [primary])
      this.#out.send(id, { kind: 'measure', group, servers: id === primary ? all : members })
    this.wakeAt = now + LEARN_REPEAT_MS
  }

  /** Lag uses up a member's budget, and time without lag restores it. */
  #overBudget(isChanging: boolean): SlowServer[] {
    const detector = this.#detector
    const { now, chosen } = detector.judge
    const before = this.#used
    this.#used = new Map()
    if (this.#handingOver !== undefined && this.#handingOver !== chosen.members[0]) {
      this.#handedOverAt = now
      // The load has spent this budget, and has moved on with the role.
      before.delete(this.#handingOver)
      this.#handingOver = undefined
    }
    if (!isChanging) this.#handingOver = undefined
    this.saturated = undefined
    return chosen.members.flatMap((id) => {
      if (!detector.alive(now, id)) return []
      const isSaturated = fillsLink(detector, id)
      const budgetMs = LAG_BUDGET_MS[isSaturated ? 'saturated' : this.isFelt ? 'usual' : 'idle']
      const part = Math.min(now - this.#comparedAt, chosen.params.failMs / 2) / budgetMs
      const used = (before.get(id) ?? 0) + (lags(detector, id) ? part : -part)
      this.#used.set(id, Math.max(0, Math.min(1, used)))
      if (used < 1) return []
      if (isSaturated && id === chosen.members[0]) {
        // A handover would only prolong a single large write, during which nothing commits.
        if (this.isFelt && now - this.#handedOverAt >= SLOW_PROBATION.longestMs) this.saturated = this.#handingOver = id
        return []
      }
      const slow = describeLag(detector, id)
      if (!this.servers.some((server) => server.id === id))
        this.#out.event('memberSuspected', { group: chosen.group, id, why: slow.why })
      return slow
    })
  }

  /** Advances the probation of a removed member, and returns the server if it is slow. */
  #observe({ id, fault }: { id: NodeId; fault: Fault }): SlowServer[] {
    const detector = this.#detector
    const { now, chosen } = detector.judge
    // An operator, or a group with too few members, may take a server that is on probation.
    if (chosen.members.includes(id) || (timeoutsOf(chosen).slowMs === 0 && fault !== 'stuck')) {
      this.probation.end(now, id)
      return []
    }
    // Reports disprove silence. The other faults need the primary's measurement.
    const needsProof = fault !== 'silent' && [id, chosen.members[0]!].every((each) => detector.report(each)?.timing)
    const [isAlive, isLagging] = [detector.alive(now, id), lags(detector, id)]
    // A lagging primary delays all answers, which would hide this server's own lag.
    const limitMs = lags(detector, chosen.members[0]!) ? timeoutsOf(chosen).slowMs : Infinity
    const isClean = isAlive && !isLagging && (!needsProof || (answerMs(detector, id) ?? Infinity) < limitMs)
    // A server on probation exchanges fewer packets than a member, so their loss may show only in its longest waits.
    this.probation.observe(now, id, isClean, fault !== 'slow' || !lags(detector, id, 'highMs'))
    if (!isAlive || this.probation.until(id) !== Infinity) return []
    return isLagging ? [describeLag(detector, id)] : this.servers.filter((server) => server.id === id)
  }
}
