// Speaks for a core that is waiting for user code, so that the replica looks neither dead nor slow (PROTOCOL 2.8, S7).
// This code runs in the host's thread, and sees the core's inputs and effects. A core that is stuck for any other
// reason falls silent.
import type { Index, Millis, NodeId, Report } from '@coppice/protocol'
import type { ReplicaEffect, ReplicaInput } from '../../core/io.js'

/** A report or an acknowledgement is late after this time. */
const LATE_MS = 300
/** The time for which a sign of work counts, from the machine's process or from a backup. */
const RECENT_MS = 2_000
/** A backup that has acknowledged nothing for this long gets no more patience, because its code may never return. */
const MAX_DELAY_MS = 30_000
/** Real probes begin with round 1. */
const WAITING_ROUND = 0

export class CoreLiveness {
  #report: { readonly message: Report; readonly at: Millis } | undefined
  readonly #configServers = new Set<NodeId>()
  #busyAt: Millis = -Infinity
  /** At a backup: the newest record that is not acknowledged, and the time of the last progress. */
  #owed: { readonly primary: NodeId; readonly index: Index; readonly since: Millis } | undefined
  #acknowledged: Index = 0
  /** At the primary: the time at which each backup last said that it waits for user code. */
  readonly #waitingAt = new Map<NodeId, Millis>()

  /** Returns false if the input is not meant for the core. */
  onInput(now: Millis, input: ReplicaInput): boolean {
    if (input.kind !== 'message') return true
    const { from, message } = input
    if (message.kind === 'append')
      this.#owed = { primary: from.id, index: message.prevIndex, since: this.#owed?.since ?? now }
    if (message.kind !== 'probe' || message.round !== WAITING_ROUND) return true
    this.#waitingAt.set(from.id, now)
    return false
  }

  /** Returns the effect that the host executes in place of the core's. */
  onEffect(now: Millis, effect: ReplicaEffect): ReplicaEffect {
    if (effect.kind !== 'send') return effect
    const { message } = effect
    if (message.kind === 'appendAck' && message.durableIndex !== this.#acknowledged) {
      this.#acknowledged = message.durableIndex
      if (this.#owed !== undefined) this.#owed = { ...this.#owed, since: now }
    }
    if (this.#owed !== undefined && this.#acknowledged > this.#owed.index) this.#owed = undefined
    if (message.kind !== 'report') return effect
    this.#report = { message, at: now }
    this.#configServers.add(effect.to)
    return { ...effect, message: this.#amended(now, message) }
  }

  /** Called regularly while the core's thread waits for user code. Returns the messages to send for the core. */
  onWaited(now: Millis, isBusy: boolean): ReplicaEffect[] {
    if (isBusy) this.#busyAt = now
    if (this.#report === undefined) return []
    const { trouble: _, writes: __, ...report } = this.#report.message
    const effects: ReplicaEffect[] = []
    // The heartbeats of the process prove that a quiescent replica is alive. A repeated report asks for no lease.
    if (now - this.#report.at >= LATE_MS && report.rests !== true)
      for (const to of this.#configServers)
        effects.push({ kind: 'send', to, message: this.#amended(now, { ...report, nonce: '' }) })
    const { primary, since = now } = this.#owed ?? {}
    if (primary !== undefined && now - since >= LATE_MS && now - since < MAX_DELAY_MS) {
      const message = { kind: 'probe', group: report.group, round: WAITING_ROUND, isEcho: true } as const
      effects.push({ kind: 'send', to: primary, message })
    }
    return effects
  }

  #amended(now: Millis, { trouble, timing, ...report }: Report): Report {
    const isExcused = (id: NodeId): boolean => now - (this.#waitingAt.get(id) ?? -Infinity) < RECENT_MS
    const waitingFor = trouble?.waitingFor.filter((id) => !isExcused(id)) ?? []
    const busy = now - this.#busyAt < RECENT_MS ? { busy: true as const } : {}
    return {
      ...report,
      ...(trouble !== undefined && waitingFor.length > 0 && { trouble: { ...trouble, waitingFor } }),
      ...(timing !== undefined && { timing: { ...timing, ...busy } }),
    }
  }
}
