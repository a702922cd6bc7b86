// Lets a remote backup compute the commit index from the acknowledgements of all members (PROTOCOL 4 C3). Its reads and
// watches then wait half a round trip for a record, where the primary's commit message takes a whole one.
import type { AppendAckMessage, Epoch, Index, Millis, NodeId, Sender } from '@coppice/protocol'
import type { Services } from '../../services/services.ts'
import { SHARED_ACKS } from '../../tuning.ts'

type Needs = Pick<Services, 'log' | 'options' | 'role' | 'step'>

export class SharedAcks {
  /** A backup takes part until this time, which each acknowledgement of its primary postpones. */
  offeredUntil: Millis = -Infinity
  readonly #s: Needs
  readonly #wasAwaitedSince: (time: Millis) => boolean
  /** The end of each subscription to this replica's acknowledgements. */
  readonly #subscribers = new Map<NodeId, Millis>()
  /** The latest acknowledgement of each member, this replica included. */
  readonly #acks = new Map<NodeId, Pick<AppendAckMessage, 'epoch' | 'durableIndex'>>()
  #offeredAt: Millis = -Infinity
  #subscribedAt: Millis = -Infinity

  /** `wasAwaitedSince` tells whether a read or a watch of this replica has waited for a commit. */
  constructor(s: Needs, wasAwaitedSince: (time: Millis) => boolean) {
    this.#s = s
    this.#wasAwaitedSince = wasAwaitedSince
  }

  /** Called at the primary of remote members. Its occasional acknowledgement to all backups invites them to subscribe. */
  shareAsPrimary(durableIndex: Index): void {
    const { log, role, step } = this.#s
    const isOffer = step.now >= this.#offeredAt + SHARED_ACKS.renewEveryMs
    if (isOffer) this.#offeredAt = step.now
    this.#send(
      { kind: 'appendAck', epoch: role.meta.epoch, durableIndex, nextIndex: log.nextIndex, holds: [] },
      isOffer,
    )
  }

  /** Called with the acknowledgement that this backup sends to its primary. */
  shareAsBackup(ack: AppendAckMessage): void {
    this.#subscribe()
    this.#send(ack, false)
    this.#count(this.#s.options.id, ack)
  }

  onSubscribe(from: Sender, epoch: Epoch): void {
    const { role, step } = this.#s
    if (epoch !== role.meta.epoch || !role.isMember(from)) return
    this.#subscribers.set(from.id, step.now + SHARED_ACKS.subscriptionMs)
  }

  isSubscribed(id: NodeId): boolean {
    return this.#s.step.now < (this.#subscribers.get(id) ?? -Infinity)
  }

  /** Called at a backup. */
  onAck(from: Sender, ack: AppendAckMessage): void {
    const { role, step } = this.#s
    if (!role.running || !role.isMember(from)) return
    if (from.id === role.primary) this.offeredUntil = step.now + SHARED_ACKS.subscriptionMs
    this.#count(from.id, ack)
  }

  #send(ack: AppendAckMessage, isForAll: boolean): void {
    const { options, role, step } = this.#s
    for (const id of role.members) {
      const isWanted = isForAll || this.isSubscribed(id)
      if (isWanted && id !== options.id && id !== role.primary) step.send(id, ack)
    }
  }

  #subscribe(): void {
    const { options, role, step } = this.#s
    const since = step.now - SHARED_ACKS.renewEveryMs
    if (this.#subscribedAt > since || !this.#wasAwaitedSince(since)) return
    this.#subscribedAt = step.now
    const { group, epoch } = role.meta
    for (const id of role.members) if (id !== options.id) step.send(id, { kind: 'subscribeAcks', group, epoch })
  }

  /** Applies R2 and R3, as the primary does. */
  #count(from: NodeId, { epoch, durableIndex }: AppendAckMessage): void {
    const { role } = this.#s
    this.#acks.set(from, { epoch, durableIndex })
    let least = Infinity
    for (const id of role.members) {
      const ack = this.#acks.get(id)
      least = Math.min(least, ack?.epoch === role.meta.epoch ? ack.durableIndex : 0)
    }
    // M7: a restarted replica may have lost entries.
    if (role.acceptedByPrimary) role.commitUpTo(least)
  }
}
