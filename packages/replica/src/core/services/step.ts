// The current step of a replica's core: the time at which it began, and the effects that it has produced so far.
import type { ConnectionId, EventName, FromReplicaServer, Millis, NodeId, ReplicaToClient } from '@coppice/protocol'
import type { EpochState } from './epoch-state.ts'
import type { ReplicaEffect } from '../io.ts'
import { QUIET_CLERKS } from '../tuning.ts'

export class Step {
  /** The time at which the step began. Only `begin` changes it. */
  now: Millis
  readonly effects: ReplicaEffect[] = []
  /** K3: the connections that lead through another member. Their ids are negative. */
  readonly remoteClerks = new Map<ConnectionId, { readonly member: NodeId; readonly client: number }>()
  readonly #role: Pick<EpochState, 'meta'>

  constructor(role: Pick<EpochState, 'meta'>, now: Millis) {
    this.#role = role
    this.now = now
  }

  /** Starts the next step. The driver has executed the effects of the previous one. */
  begin(now: Millis): void {
    this.now = now
    this.effects.length = 0
  }

  send(to: NodeId, message: FromReplicaServer): void {
    this.effects.push({ kind: 'send', to, message })
  }

  reply(connection: ConnectionId, message: ReplicaToClient): void {
    if (connection < 0) this.#replyThroughMember(connection, message)
    else this.effects.push({ kind: 'reply', connection, message })
  }

  #replyThroughMember(connection: ConnectionId, message: ReplicaToClient): void {
    const remote = this.remoteClerks.get(connection)
    if (remote === undefined) return
    if (message.kind === 'replies' && message.replies.end - message.replies.start > QUIET_CLERKS.maxReplyBytes) return
    if (message.kind === 'replies' || message.kind === 'registered' || message.kind === 'refused')
      this.send(remote.member, { kind: 'forwardedReply', client: remote.client, message })
  }

  event(name: EventName, fields: Readonly<Record<string, unknown>>): void {
    this.effects.push({ kind: 'event', name, fields: { epoch: this.#role.meta.epoch, ...fields } })
  }
}
