// Ping rounds (PROTOCOL 4) prove without a lease or a clock that an epoch is current. In a round, every member confirms
// that it is not sealed and that the epoch is active. A round counts for a request only if the round started after the
// request arrived. Requests share rounds: a request that arrives during one round waits for the next.
import type { Millis, NodeId, PingMessage, PongMessage, Sender } from '@coppice/protocol'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import { READS } from '../../tuning.ts'

type Needs = Pick<Services, 'options' | 'random' | 'role' | 'scheduler' | 'step'>

/**
 * `confirmed`: all members were unsealed after the round began. `refused`: a member is sealed, or this replica's log
 * may be incomplete. `timeout`: a member did not answer.
 */
export type PingOutcome = 'confirmed' | 'refused' | 'timeout'
/** A callback that waits for a round. */
type Waiting = (outcome: PingOutcome) => void

export class Ping implements Task {
  readonly #s: Needs
  /**
   * The number of the round. It is unique across restarts, because a pong to a ping from before a restart must not
   * count.
   */
  #round: number
  #running: Waiting[] | undefined
  #missing = new Set<NodeId>()
  #deadline: Millis = Infinity
  #next: Waiting[] = []

  constructor(s: Needs) {
    this.#s = s
    this.#round = Math.floor(s.random() * 2 ** 32) * 2 ** 20
  }

  /** Joins the next round, which begins after this moment. */
  join(waiting: Waiting): void {
    this.#next.push(waiting)
    if (this.#running === undefined) this.#begin()
  }

  onPing(from: Sender, m: PingMessage): void {
    const s = this.#s
    const known = s.role.isMember(from) || (!s.role.activated && m.epoch === s.role.meta.epoch)
    if (!known) return
    const ok = m.epoch === s.role.meta.epoch && s.role.activated && !s.role.sealed && !s.role.reloading // A ping counts only in an epoch that is known to be active.
    s.step.send(from.id, { kind: 'pong', epoch: m.epoch, round: m.round, ok })
  }

  onPong(from: Sender, m: PongMessage): void {
    const s = this.#s
    if (
      this.#running === undefined ||
      m.round !== this.#round ||
      m.epoch !== s.role.meta.epoch ||
      !s.role.isMember(from)
    )
      return
    if (!m.ok) return this.#end('refused')
    this.#missing.delete(from.id)
    if (this.#missing.size === 0) this.#end('confirmed')
  }

  get isActive(): boolean {
    return this.#running !== undefined
  }

  get wakeAt(): Millis {
    return this.#deadline
  }

  tick(): void {
    if (this.#s.step.now >= this.#deadline) this.#end('timeout')
  }

  /** Fails the running ping round and the next one, because this replica's epoch has ended. */
  abort(): void {
    const waiting = [...(this.#running ?? []), ...this.#next]
    this.#running = undefined
    this.#next = []
    this.#deadline = Infinity
    for (const done of waiting) done('refused')
  }

  #begin(): void {
    const s = this.#s
    this.#running = this.#next
    this.#next = []
    this.#round++
    this.#missing = new Set(s.role.members.filter((id) => id !== s.options.id))
    this.#deadline = s.step.now + READS.pingRoundMs
    s.scheduler.activate(this)
    if (!s.role.running) return this.#end('refused')
    for (const to of this.#missing) s.step.send(to, { kind: 'ping', epoch: s.role.meta.epoch, round: this.#round })
    if (this.#missing.size === 0) this.#end('confirmed')
  }

  #end(outcome: PingOutcome): void {
    // M7: a round says nothing about this replica's own log, which may come from an old copy of its disk.
    const isLogComplete = this.#s.role.acceptedByPrimary || this.#s.role.leading
    if (outcome === 'confirmed' && !isLogComplete) outcome = 'refused'
    const waiting = this.#running!
    this.#running = undefined
    this.#deadline = Infinity
    for (const done of waiting) done(outcome)
    // One of the callbacks may have joined again, and so started the next round already.
    if (this.#next.length > 0 && this.#running === undefined) this.#begin()
  }
}
