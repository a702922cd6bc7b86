// Notices the times in which the cluster may not hear the holders of leases and locks (PROTOCOL 6, rule G1). Other
// servers report their trouble to the primary, which logs it with its next tick (machine-time.ts).
import type { Epoch, Millis, NodeId, ShortTrouble, TroubleCause } from '@coppice/protocol'
import type { ReplicaInput } from '../../io.ts'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import { TROUBLE } from '../../tuning.ts'
import type { Replication } from './replication.ts'

type Needs = Pick<Services, 'counts' | 'due' | 'options' | 'role' | 'state' | 'step' | 'time'>
type Health = Extract<ReplicaInput, { kind: 'health' }>

/** The kinds of harm, the least first. In a storm, any client may need a whole TTL to get through. */
const HARMS = ['delay', 'failover', 'storm'] as const
type Harm = (typeof HARMS)[number]

export interface LoggedTrouble {
  /** The log time since which the group has served nobody. The store recognizes an outage by this time. */
  readonly stalledAt: Millis
  /** Undefined if all TTLs restart. */
  readonly short: ShortTrouble | undefined
}

export class Trouble implements Task {
  readonly #s: Needs
  readonly #replication: Replication
  /** The trouble that is not logged yet: its longest stall, its greatest harm, and when it was last seen in log time. */
  #pending: { readonly stalledMs: Millis; readonly harm: Harm; readonly seenAt: Millis } | undefined
  #cause: TroubleCause = 'epoch'
  /** The time of the oldest unanswered probe, for each backup that has one. */
  readonly #unanswered = new Map<NodeId, Millis>()
  /** The time from which entries have waited behind one that reads values from a slow disk. */
  #readingSince: Millis = Infinity
  #probedAt: Millis = -Infinity
  #committedAt: Millis = -Infinity
  /** When this replica last logged or reported trouble. */
  #toldAt: Millis = -Infinity
  #toldStorm = false
  #eventAt: Millis = -Infinity

  constructor(s: Needs, replication: Replication) {
    this.#s = s
    this.#replication = replication
  }

  /** Called when this replica has become the primary. The last time that it knew of a primary was `heardAt`. */
  begin(heardAt: Millis): void {
    const pending = this.#pending
    this.#unanswered.clear()
    this.#toldAt = -Infinity
    if (pending !== undefined && pending.seenAt < heardAt - TROUBLE.stallMs) this.#pending = undefined
    const gapMs = this.#s.time.elapsedMs - heardAt
    const harm = this.#harmOfEpoch(gapMs)
    if (harm !== undefined) this.#note('epoch', gapMs, harm)
  }

  #harmOfEpoch(gapMs: Millis): Harm | undefined {
    const { drain, formerMembers, members, meta, primary } = this.#s.role
    const isPlanned = drain?.epoch === meta.epoch
    // After a restart of the group, all clients reconnect, and log time may not show how long it was down.
    if (!isPlanned && formerMembers.length === 0) return 'storm'
    const [formerPrimary] = formerMembers
    // Clients must reconnect whether their primary has stopped gracefully or has failed.
    if (formerPrimary !== undefined && !members.includes(formerPrimary)) return 'failover'
    if (formerPrimary !== primary) return isPlanned ? 'delay' : 'failover'
    const onlyAdds = members.length > formerMembers.length && formerMembers.every((id) => members.includes(id))
    return onlyAdds && gapMs < TROUBLE.stallMs ? undefined : 'delay'
  }

  /** `hasHolders` tells whether clients renew through this server. */
  onHealth({ sleptMs, hasBacklog = false, hasStorm = false }: Health, hasHolders: boolean): void {
    const { due, options, role, state, step } = this.#s
    // An entry whose values were not loaded ahead delays later ones, which may include a renewal.
    const isReading = role.leading && due.first.isWaiting
    this.#readingSince = isReading ? Math.min(this.#readingSince, step.now) : Infinity
    if (step.now - this.#readingSince >= TROUBLE.stallMs) this.#note('stall', step.now - this.#readingSince)
    const hasSlept = sleptMs >= TROUBLE.stallMs
    // The primary's own stall has ended only when the backups answer.
    if (hasSlept && role.leading && (state.holders || state.detectsOutagesFrom < Infinity))
      this.#probe(step.now - sleptMs)
    const cause = hasSlept ? 'stall' : role.leaving ? 'stopping' : hasBacklog ? 'backlog' : undefined
    if (cause === undefined) return
    if (role.leading) return this.#note(cause, sleptMs, hasStorm ? 'storm' : 'delay')
    // Holders that this server has not seen yet may be in its backlog.
    if (!hasHolders && !hasBacklog) return
    const { members = [], epoch = 0 } = role.configuration ?? {}
    const [primary = options.id] = members
    // A spare serves etcd's API too, but its state does not show whether the group has holders.
    if (!state.holders && members.includes(options.id)) return
    const isNews = step.now >= this.#toldAt + TROUBLE.tellEveryMs || (hasStorm && !this.#toldStorm)
    if (primary === options.id || !isNews) return
    this.#toldStorm = hasStorm
    this.#toldAt = step.now
    step.send(primary, { kind: 'trouble', group: role.meta.group, epoch, cause, isShort: !hasStorm })
  }

  onReport(epoch: Epoch, cause: TroubleCause, isShort: boolean): void {
    if (this.#s.role.leading && epoch === this.#s.role.meta.epoch) this.#note(cause, 0, isShort ? 'delay' : 'storm')
  }

  onEcho(from: NodeId): void {
    this.#unanswered.delete(from)
  }

  onCommitted(): void {
    this.#committedAt = this.#s.step.now
  }

  /** For how long a commit or the answer to a probe has been outstanding. */
  get stalledMs(): Millis {
    const { now } = this.#s.step
    let ms = Math.min(this.#replication.latency.oldestMs, now - this.#committedAt)
    for (const at of this.#unanswered.values()) ms = Math.max(ms, now - at)
    return ms
  }

  /** The time at which a tick should record the trouble. During a stall, only the ticks that are due anyway do. */
  get logAt(): Millis {
    if (this.#pending === undefined || this.stalledMs >= TROUBLE.stallMs) return Infinity
    return Math.max(this.#s.step.now, this.#toldAt + TROUBLE.tellEveryMs)
  }

  /** Called for each tick that is logged. Returns the trouble that it must record. */
  take(): LoggedTrouble | undefined {
    this.#noteStall()
    const pending = this.#pending
    this.#pending = undefined
    if (pending === undefined) return undefined
    this.#toldAt = this.#s.step.now
    const { state, time } = this.#s
    return {
      stalledAt: Math.max(0, Math.floor(time.elapsedMs - pending.stalledMs)),
      short: pending.harm === 'storm' || !state.knowsShortTrouble ? undefined : pending.harm,
    }
  }

  /** Called when a tick has kept holders past their own deadlines. */
  onPostponed(holders: number): void {
    const { counts, step } = this.#s
    counts.postponedExpiries[this.#cause] += holders
    if (step.now < this.#eventAt + TROUBLE.eventEveryMs) return
    this.#eventAt = step.now
    step.event('expiryPostponed', { cause: this.#cause })
  }

  get isActive(): boolean {
    return this.#s.role.leading
  }

  /** An idle primary would not notice silent backups, so it probes them before a holder may expire. */
  get wakeAt(): Millis {
    const { role, state, step, time } = this.#s
    if (!role.leading || !role.running) return Infinity
    const nextAt = this.#probedAt + TROUBLE.probeEveryMs
    if (this.#unanswered.size > 0) return nextAt
    if (!state.holders) return Infinity
    return Math.max(nextAt, step.now + state.machineDueAt - time.elapsedMs - TROUBLE.probeWithinMs)
  }

  tick(): void {
    if (this.#s.step.now >= this.wakeAt) this.#probe(this.#s.step.now)
    this.#noteStall()
  }

  #probe(since: Millis): void {
    const { options, role, step } = this.#s
    this.#probedAt = step.now
    for (const id of role.members) {
      if (id === options.id) continue
      if (!this.#unanswered.has(id)) this.#unanswered.set(id, since)
      step.send(id, { kind: 'probe', group: role.meta.group, round: TROUBLE.probeRound, isEcho: false })
    }
  }

  #noteStall(): void {
    if (this.stalledMs >= TROUBLE.stallMs) this.#note('stall', this.stalledMs)
  }

  #note(cause: TroubleCause, stalledMs: Millis, harm: Harm = 'delay'): void {
    const { due, state, time } = this.#s
    this.#cause = cause
    // Trouble does not concern the holders that begin after it.
    if (state.holders === undefined || (state.holders === 0 && !due.any)) return
    const earlier = this.#pending ?? { stalledMs, harm }
    this.#pending = {
      stalledMs: Math.max(stalledMs, earlier.stalledMs),
      harm: HARMS.indexOf(harm) > HARMS.indexOf(earlier.harm) ? harm : earlier.harm,
      seenAt: time.elapsedMs,
    }
  }
}
