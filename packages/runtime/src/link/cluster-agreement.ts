// Checks whether the two ends of a link belong to the same cluster (PROTOCOL 0). A new or restored server learns its
// cluster id only after it has begun to accept connections, so the hellos alone cannot decide this. Until both ids are
// known, the link compares them again for every message.
import type { ClusterId, Message } from '@coppice/protocol'

/**
 * Client messages that a server accepts before it knows its cluster. They change nothing and read no
 * user data, and operators need them to see why a server has not joined.
 */
const ALLOWED_BEFORE_JOINING: ReadonlySet<Message['kind']> = new Set(['status', 'getConfig', 'getGroup', 'zone'])

export class ClusterAgreement {
  /** Both ids are known and equal. An id never changes, so this is final. */
  settled = false
  /** The id that the other end has sent in its hello or in a ping; '' until it has sent one. */
  theirs: ClusterId = ''

  /** The reason to close the link if the ids differ. `own` is '' while this end does not know its id. */
  mismatch(own: ClusterId): string | undefined {
    if (own === '' || this.theirs === '') return undefined
    this.settled = own === this.theirs
    return this.settled
      ? undefined
      : `cluster mismatch: one end belongs to cluster ${this.theirs}, the other to cluster ${own}`
  }

  /** The reason to close the link instead of accepting this message from a client. */
  rejection(own: ClusterId, message: Message): string | undefined {
    const isEarly = own === '' && this.theirs !== '' && !ALLOWED_BEFORE_JOINING.has(message.kind)
    return isEarly ? NOT_JOINED : undefined
  }
}

export const NOT_JOINED = 'the server has not joined a cluster yet'
