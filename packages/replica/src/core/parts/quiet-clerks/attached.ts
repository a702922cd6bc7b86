// The clerks whose only connection leads to this member (PROTOCOL 6, rule K2). The member tells them of new epochs, and
// names another member when it can no longer serve them.
import type { Configuration, ConnectionId, Epoch, Millis, NodeId } from '@coppice/protocol'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import { QUIET_CLERKS } from '../../tuning.ts'
import type { Questions } from '../access/questions.ts'
import type { Leaving } from '../epochs/leaving.ts'

type Needs = Pick<Services, 'options' | 'role' | 'scheduler' | 'step'>

export class AttachedClerks implements Task {
  readonly #s: Needs
  readonly #questions: Questions
  readonly #leaving: Leaving
  readonly #all = new Set<ConnectionId>()
  /** The clerks that do not know the newest epoch. */
  readonly #uninformed = new Set<ConnectionId>()
  #informAt: Millis = -Infinity
  /** The first configuration of the newest epoch that this part has seen. */
  #seen: Configuration | undefined
  /** The members that have joined in that epoch, and so have few clients. */
  #joined: readonly NodeId[] = []
  #seenAt: Millis = -Infinity
  /** Set while the member sends clerks away before it leaves the group. */
  #drain: { nextAt: Millis; readonly until: Millis } | undefined

  constructor(s: Needs, questions: Questions, leaving: Leaving) {
    this.#s = s
    this.#questions = questions
    this.#leaving = leaving
  }

  has(connection: ConnectionId): boolean {
    return this.#all.has(connection)
  }

  onAttach(connection: ConnectionId, epoch: Epoch): void {
    const { role, scheduler, step } = this.#s
    if (this.#all.size === 0) this.#seen = role.configuration
    const delayMs = (this.#all.size * QUIET_CLERKS.moveEveryMs) % QUIET_CLERKS.maxMoveDelayMs
    if (delayMs > 0) step.reply(connection, { kind: 'attached', delayMs })
    this.#all.add(connection)
    if (epoch < (role.configuration?.epoch ?? 0)) this.#uninformed.add(connection)
    scheduler.activate(this)
  }

  /** Begins to leave the group. A fleet is thinned out first, because the others accept only so many connections a second. */
  leave(withinMs: Millis): void {
    const { scheduler, step } = this.#s
    this.#drain ??= { nextAt: step.now, until: step.now + QUIET_CLERKS.drain.forPart * withinMs }
    scheduler.activate(this)
    this.#continueDrain()
  }

  /** Sends the configuration now, if the clerk does not have it. */
  inform(connection: ConnectionId): void {
    if (!this.#uninformed.delete(connection)) return
    const configuration = this.#s.role.configuration!
    this.#questions.notify(connection, { kind: 'config', requestId: 0, leader: '', configuration })
  }

  clientGone(connection: ConnectionId): void {
    this.#all.delete(connection)
    this.#uninformed.delete(connection)
  }

  get isActive(): boolean {
    return this.#all.size > 0 || this.#drain !== undefined
  }

  get wakeAt(): Millis {
    const informAt = this.#uninformed.size > 0 ? Math.max(this.#informAt, this.#s.step.now) : Infinity
    return Math.min(informAt, this.#drain?.nextAt ?? Infinity)
  }

  tick(): void {
    const { now } = this.#s.step
    this.#continueDrain()
    if (this.#uninformed.size === 0 || now < this.#informAt) return
    this.#informAt = now + QUIET_CLERKS.informEveryMs
    let left = QUIET_CLERKS.informedAtOnce
    for (const connection of this.#uninformed) {
      if (left-- === 0) return
      this.inform(connection)
    }
  }

  settle(): void {
    const { options, role, step } = this.#s
    const { configuration } = role
    if (configuration === undefined) return
    if (role.reloading || this.#leaving.hasLeft || !configuration.members.includes(options.id))
      return this.#sendAway(configuration, [...this.#all])
    if (configuration.epoch === this.#seen?.epoch) return
    this.#joined = configuration.members.filter((id) => this.#seen?.members.includes(id) === false)
    this.#seen = configuration
    this.#seenAt = step.now
    for (const connection of this.#all) this.#uninformed.add(connection)
  }

  #continueDrain(): void {
    const { role, step } = this.#s
    const drain = this.#drain
    if (drain === undefined || step.now < drain.nextAt) return
    const { clerks, everyMs, untilLeft } = QUIET_CLERKS.drain
    const { configuration } = role
    if (this.#all.size <= untilLeft || step.now >= drain.until || (configuration?.members.length ?? 0) < 2) {
      this.#drain = undefined
      return this.#leaving.begin()
    }
    drain.nextAt = Math.min(step.now + everyMs, drain.until)
    // The clerks that attached last have the longest delays, which the steps replace.
    const connections = [...this.#all].slice(-clerks)
    for (const connection of connections) step.reply(connection, { kind: 'attached', delayMs: 0 })
    this.#sendAway(configuration!, connections)
  }

  /** In a rolling restart, the member that has just returned takes the clients of the next one, so they move only once. */
  #sendAway({ members }: Configuration, connections: readonly ConnectionId[]): void {
    const { options, step } = this.#s
    const others = members.filter((id) => id !== options.id)
    const isRecent = step.now - this.#seenAt < QUIET_CLERKS.newMemberMs
    const joined = others.filter((id) => isRecent && this.#joined.includes(id))
    const targets = joined.length > 0 ? joined : others
    for (const [i, connection] of connections.entries()) {
      step.reply(connection, { kind: 'moveTo', member: targets[i % targets.length] ?? '' })
      this.clientGone(connection)
    }
  }
}
