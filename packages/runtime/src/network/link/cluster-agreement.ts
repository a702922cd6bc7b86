// Checks whether the two ends of a link belong to the same cluster (PROTOCOL 0). A new or restored server learns its
// cluster id only after it has begun to accept connections, so the handshake alone is not enough. The link therefore
// repeats the check for every message until both cluster ids are known.
import type { ClusterId, Message } from '@coppice/protocol'

/**
 * The client messages that a server accepts before it knows its cluster id. These messages change nothing and read no
 * user data. Operators need them to find out why a server has not joined.
 */
const ALLOWED_BEFORE_JOINING: ReadonlySet<Message['kind']> = new Set(['status', 'getConfig', 'getGroup', 'zone'])

export class ClusterAgreement {
  /** True once both cluster ids are known and equal. A cluster id never changes, so no further check is needed. */
  settled = false
  /**
   * The cluster id that the other end has sent in its handshake or in a ping; '' until the other end has sent an id.
   */
  theirs: ClusterId = ''

  /**
   * Returns the reason to close the link if the two cluster ids differ. `own` is this end's cluster id, or '' while
   * that id is unknown.
   */
  mismatch(own: ClusterId): string | undefined {
    if (own === '' || this.theirs === '') return undefined
    this.settled = own === this.theirs
    return this.settled
      ? undefined
      : `cluster mismatch: one end belongs to cluster ${this.theirs}, the other to cluster ${own}`
  }

  /**
   * Returns a reason to close the link if this client message is not allowed because the server has not joined a
   * cluster yet. Otherwise returns undefined.
   */
  rejection(own: ClusterId, message: Message): string | undefined {
    const isEarly = own === '' && this.theirs !== '' && !ALLOWED_BEFORE_JOINING.has(message.kind)
    return isEarly ? NOT_JOINED : undefined
  }
}

export const NOT_JOINED = 'the server has not joined a cluster yet'
