// The heartbeat of an idle cluster (PROTOCOL 2, P5). While every replica that reports to the config leader is quiescent
// or lightly loaded, the leader slows its confirm rounds, and answers the replicas' reports only at those rounds. Each
// replica replies with its next report, so one timer wakes the whole cluster.
import { IDLE_REPORTS_PER_FAIL_MS } from '@coppice/protocol'
import type { ElectionParams, GroupName, Millis, NodeId, ReplicaToConfig } from '@coppice/protocol'
import type { Outbox } from '../outbox.ts'
import { HEARTBEATS_PER_TIMEOUT } from '../tuning.ts'

export class IdlePace {
  /** The time that an idle leader adds to the interval between two heartbeats. */
  readonly extraMs: Millis
  readonly #intervalMs: Millis
  readonly #timeoutMs: Millis
  #busyAt: Millis
  #idleAt: Millis = -Infinity
  /** The replicas that wait for a heartbeat, each with the time by which it must get one. */
  readonly #waiting = new Map<NodeId, { readonly group: GroupName; readonly dueAt: Millis }>()

  constructor({ heartbeatMs, stepDownMs, timeoutMs }: ElectionParams, now: Millis) {
    this.extraMs = Math.max(0, (Math.min(stepDownMs, timeoutMs) - heartbeatMs) / HEARTBEATS_PER_TIMEOUT - heartbeatMs)
    this.#intervalMs = heartbeatMs + this.extraMs
    this.#timeoutMs = timeoutMs
    this.#busyAt = now
  }

  onMessage(now: Millis, message: ReplicaToConfig): void {
    if (message.kind === 'report' && (message.idle === true || message.knownVersion !== undefined)) this.#idleAt = now
    else if (message.kind !== 'report' || message.rests !== true) this.#busyAt = now
  }

  isIdle(now: Millis): boolean {
    return now - this.#busyAt > this.#timeoutMs && now - this.#idleAt < this.#timeoutMs
  }

  /**
   * Leaves the answer to a report to a later round. Returns false if the caller must answer now, because the leader is
   * busy, or because the group's failure timeout needs more frequent reports than there are rounds.
   */
  defer(now: Millis, id: NodeId, group: GroupName, failMs: Millis): boolean {
    const withinMs = failMs / IDLE_REPORTS_PER_FAIL_MS
    if (!this.isIdle(now) || withinMs < this.#intervalMs) return false
    if (!this.#waiting.has(id)) this.#waiting.set(id, { group, dueAt: now + withinMs })
    return true
  }

  /** Sends a heartbeat to each replica for which the next round would be too late. */
  onRound(now: Millis, out: Outbox): void {
    for (const [id, { group, dueAt }] of this.#waiting) {
      if (now + this.#intervalMs <= dueAt) continue
      this.#waiting.delete(id)
      out.send(id, { kind: 'heartbeat', group })
    }
  }
}
