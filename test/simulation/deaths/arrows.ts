// Defines the arrows of PROTOCOL 2. An arrow is a message that takes a reconfiguration from one step to the next, as in
// a sequence diagram, together with its reply.
import type { ConfigState, Epoch, Message, NodeId } from '@coppice/protocol'

/**
 * The messages that advance a reconfiguration, called arrows. Three names are not message kinds of the config service.
 * `fetch`: a learner requests the state from its source. `push`: members are notified that the new epoch is active,
 * separately or with a lease grant. `append`: the new primary sends the first record of the new epoch.
 */
export const ARROWS = [
  'reserve',
  'learn',
  'fetch',
  'drain',
  'seal',
  'enter',
  'relinquish',
  'activate',
  'push',
  'append',
] as const
/** A message that takes a reconfiguration to its next step, named after its purpose. */
export type Arrow = (typeof ARROWS)[number]

/** Classifies the messages of one reconfiguration that starts from `prev`. */
export class Arrows {
  readonly prev: ConfigState
  /** The replica from which the state is copied, according to the newest LEARN or ENTER message. */
  source: NodeId | undefined
  /**
   * The members of the next epoch, primary first. The list is empty until an ENTER or DRAIN message has listed them.
   */
  next: readonly NodeId[] = []
  /** For each reconfiguration step that is a Paxos proposal, the version of that step's newest proposal. */
  readonly #versions = new Map<Arrow, number>()

  constructor(prev: ConfigState) {
    this.prev = prev
  }

  /**
   * Returns the reconfiguration step (the arrow) that this message performs, or undefined if the message performs none.
   */
  arrowOf(message: Message): Arrow | undefined {
    const { epoch, reservedEpoch } = this.prev
    switch (message.kind) {
      case 'propose': {
        const { value, version } = message
        const arrow = value.epoch > epoch ? 'activate' : value.reservedEpoch > reservedEpoch ? 'reserve' : undefined
        if (arrow !== undefined) this.#versions.set(arrow, version)
        return arrow
      }
      case 'learn':
        this.source = message.source.id
        return 'learn'
      case 'drain':
      case 'enter':
        this.next = message.members.map(({ id }) => id)
        if (message.kind === 'enter') this.source = message.sources[0]?.server.id
        return message.kind
      case 'seal':
      case 'relinquish':
        return message.kind
      case 'fetchLog':
      case 'fetchSnapshot':
        return 'fetch'
      case 'activate':
      case 'grant':
        return message.configuration.epoch > epoch ? 'push' : undefined
      case 'append':
        return message.epoch > epoch ? 'append' : undefined
      default:
        return undefined
    }
  }

  /** Whether this message is the reply that confirms the reconfiguration step `arrow`. */
  answers(arrow: Arrow, message: Message): boolean {
    const newer = (e: Epoch): boolean => e > this.prev.epoch
    switch (arrow) {
      case 'reserve':
      case 'activate':
        return message.kind === 'accepted' && message.version === this.#versions.get(arrow)
      case 'learn':
        return message.kind === 'learnReply' && message.state === 'ready'
      case 'fetch':
        return message.kind === 'logChunk' || message.kind === 'snapshotChunk'
      case 'drain':
        return message.kind === 'drained' || (message.kind === 'sealReply' && message.ok)
      case 'seal':
        return message.kind === 'sealReply' && message.ok
      case 'enter':
        return message.kind === 'enterReply' && message.ok
      case 'relinquish':
        return message.kind === 'relinquished' && newer(message.epoch)
      case 'push':
        return message.kind === 'report' && newer(message.epoch) && message.activated
      case 'append':
        return message.kind === 'appendAck' && newer(message.epoch)
    }
  }
}
