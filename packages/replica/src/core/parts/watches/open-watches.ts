// The open watches of a replica by connection, and their limits. A gateway carries a whole fleet on one connection, so its
// feeds have a limit of their own, which follows from the replica's memory.
import { MAX_WATCHES, MAX_WATCHES_PER_CONNECTION, TokenCounts, type ConnectionId, type Index } from '@coppice/protocol'
import type { Watch } from './watch.ts'

interface OfConnection {
  readonly byId: Map<number, Watch>
  readonly token: Index
  /** The number of watches that are not feeds. */
  own: number
}

export class OpenWatches {
  size = 0
  feeds = 0
  /** The watches that are not feeds. */
  readonly byToken = new TokenCounts()
  readonly #byConnection = new Map<ConnectionId, OfConnection>()
  readonly #maxFeeds: number

  constructor(maxFeeds = MAX_WATCHES) {
    this.#maxFeeds = maxFeeds
  }

  /** The highest number of watches on one connection, without feeds. */
  get mostOfOne(): number {
    let most = 0
    for (const { own } of this.#byConnection.values()) most = Math.max(most, own)
    return most
  }

  get connections(): ConnectionId[] {
    return [...this.#byConnection.keys()]
  }

  of(connection: ConnectionId): Watch[] {
    return [...(this.#byConnection.get(connection)?.byId.values() ?? [])]
  }

  get(connection: ConnectionId, watchId: number): Watch | undefined {
    return this.#byConnection.get(connection)?.byId.get(watchId)
  }

  /** Returns false if a limit has been reached. The watch's ID must be free. */
  add(watch: Watch, token: Index): boolean {
    const held = this.#byConnection.get(watch.connection) ?? { byId: new Map(), token, own: 0 }
    const isFull = watch.isFeed
      ? this.feeds >= this.#maxFeeds
      : this.byToken.isFull(held.token, MAX_WATCHES) || held.own >= MAX_WATCHES_PER_CONNECTION
    if (isFull) return false
    this.#byConnection.set(watch.connection, held)
    held.byId.set(watch.watchId, watch)
    this.#count(held, watch, 1)
    return true
  }

  /** The watch must be open. */
  delete(watch: Watch): void {
    const held = this.#byConnection.get(watch.connection)!
    held.byId.delete(watch.watchId)
    if (held.byId.size === 0) this.#byConnection.delete(watch.connection)
    this.#count(held, watch, -1)
  }

  #count(held: OfConnection, watch: Watch, change: 1 | -1): void {
    this.size += change
    if (watch.isFeed) return void (this.feeds += change)
    held.own += change
    this.byToken.add(held.token, change)
  }
}
