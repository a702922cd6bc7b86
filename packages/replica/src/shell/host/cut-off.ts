// Judges from a replica's links whether it is cut off from the other servers.
import type { PeerLink } from '@coppice/runtime/server'

/** A server for which there are messages is dialed again well within this time after a failure, in ms. */
const REDIAL_MS = 1_500

/**
 * Only the links in use count. A replica does not reconnect to a restarted server until it has a message for it, so a
 * closed link alone says nothing.
 */
export function isCutOffBy(links: readonly PeerLink[]): boolean {
  const open = links.filter(({ connected }) => connected).length
  const failing = links.filter(({ failure }) => failure !== undefined && failure.agoMs < REDIAL_MS).length
  return open === 0 || failing > open
}
