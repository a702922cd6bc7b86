// DRAIN (PROTOCOL 2.2, planned changes). The current primary stops admitting writes, commits the writes in flight,
// seals itself, and sends the same answer as for a SEAL. The next primary keeps the requests of clerks in its inbox,
// and admits them in order once it has become the primary. Safety does not depend on the drain. A drain ends
// automatically unless the config leader renews it.
import type { ConfigToReplica, Epoch, Millis, NodeId } from '@coppice/protocol'
import type { Inbox } from '../inbox/inbox.ts'
import type { Replication } from '../writes/replication.ts'
import type { Sealing } from './seal.ts'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import { REPORTS } from '../../tuning.ts'

type Needs = Pick<Services, 'log' | 'options' | 'role' | 'step'>
type DrainMessage = Extract<ConfigToReplica, { kind: 'drain' }>

export class Drain implements Task {
  readonly #s: Needs
  readonly #inbox: Inbox
  readonly #replication: Replication
  readonly #sealing: Sealing
  /** The config server to notify once nothing is in flight. */
  #asker: NodeId | undefined

  constructor(s: Needs, inbox: Inbox, replication: Replication, sealing: Sealing) {
    this.#s = s
    this.#inbox = inbox
    this.#replication = replication
    this.#sealing = sealing
  }

  onDrain(from: NodeId, m: DrainMessage): void {
    const s = this.#s
    const target = m.members[0]?.id
    // The message is late: this store has entered that epoch, or has promised a later one.
    if (target === undefined || m.epoch <= s.role.meta.epoch || m.epoch < s.role.meta.sealedFor) return
    // The replica has already sealed itself for this epoch, so its earlier seal reply was lost or is still in flight.
    // Send the reply again.
    if (s.role.sealed && m.epoch === s.role.meta.sealedFor && s.role.primary === s.options.id)
      return this.#sealing.again(from, m.epoch)
    const leads = s.role.leading && s.role.running && m.prev === s.role.meta.epoch
    if (target !== s.options.id && !leads) return this.#send(from, m.epoch) // This replica admits no writes anyway.
    const { failMs } = s.role.params
    // The next primary (the target) gets a longer timeout. It holds requests until it becomes the primary, which takes
    // several messages and disk writes. Each of those messages extends the deadline.
    const until = s.step.now + (target === s.options.id ? failMs : failMs * REPORTS.drainPart)
    if (s.role.drain?.epoch === m.epoch) s.role.setDrain({ ...s.role.drain, until })
    else {
      this.#end()
      s.role.setDrain({ epoch: m.epoch, target, until })
      s.step.event('draining', { for: m.epoch, target, nextIndex: s.log.nextIndex, commitIndex: s.role.commitIndex })
      if (leads) this.#replication.close()
    }
    if (leads) this.#asker = from
    else this.#send(from, m.epoch)
  }

  /** Handles RESUME, which ends the drain because the attempt to start `epoch` was abandoned. */
  onResume(epoch: Epoch): void {
    if (this.#s.role.drain?.epoch === epoch) this.#end()
  }

  /**
   * Extends the next primary's deadline, because a SEAL or ENTER of the same attempt shows that the attempt is still
   * running.
   */
  lengthen(epoch: Epoch): void {
    const { options } = this.#s
    const { drain, params } = this.#s.role
    const { now } = this.#s.step
    if (drain?.epoch === epoch && drain.target === options.id)
      this.#s.role.setDrain({ ...drain, until: Math.max(drain.until, now + params.failMs) })
  }

  get isActive(): boolean {
    return this.#s.role.drain !== undefined
  }

  get wakeAt(): Millis {
    const { drain } = this.#s.role
    return drain === undefined || this.#namesOnly ? Infinity : drain.until
  }

  /**
   * Called after each step. Seals a draining primary once all its entries are committed. Also clears the drain once the
   * planned change has finished or the drain has expired.
   */
  settle(): void {
    const s = this.#s
    const { drain } = s.role
    if (drain === undefined) return
    if (this.#asker !== undefined && s.role.leading && s.role.commitIndex === s.log.nextIndex) {
      this.#sealing.drained(this.#asker, drain.epoch)
      this.#asker = undefined
    }
    if (this.#over(drain)) this.#end()
  }

  #over(drain: { readonly epoch: Epoch; readonly until: Millis }): boolean {
    const s = this.#s
    if (s.role.reloading || s.role.meta.sealedFor > drain.epoch) return true
    if (s.role.meta.epoch >= drain.epoch && s.role.leading) return true
    // The epoch is active, and this server is not about to become its primary.
    const { epoch = 0, members = [] } = s.role.configuration ?? {}
    if (epoch >= drain.epoch && (s.role.meta.epoch !== epoch || members[0] !== s.options.id)) return true
    return s.step.now >= drain.until && !this.#namesOnly
  }

  /**
   * True if this replica is sealed and another replica is the next primary. This replica can then never admit writes
   * again in this epoch, and only redirects clients.
   */
  get #namesOnly(): boolean {
    const s = this.#s
    return s.role.sealed && s.role.drain?.target !== s.options.id
  }

  /** The inbox then admits the waiting writes if this server is the primary, and otherwise redirects their senders. */
  #end(): void {
    const s = this.#s
    if (s.role.drain === undefined) return
    s.step.event('drainEnded', { for: s.role.drain.epoch, held: this.#inbox.waitingWrites, leads: s.role.leading })
    s.role.endDrain()
    this.#asker = undefined
  }

  #send(to: NodeId, epoch: Epoch): void {
    const s = this.#s
    s.step.send(to, { kind: 'drained', group: s.role.meta.group, epoch, nextIndex: s.log.nextIndex })
  }
}
