// The open watches of a replica by connection, and their limits. A gateway carries a whole fleet on one connection, so its
// feeds have a limit of their own, which follows from the replica's memory.
import { MAX_WATCHES, MAX_WATCHES_PER_CONNECTION, type ConnectionId } from '@coppice/protocol'
import type { Watch } from './watch.js'

export class OpenWatches {
  size = 0
  feeds = 0
  /** `own` is the number of watches that are not feeds. */
  readonly #byConnection = new Map<ConnectionId, { readonly byId: Map<number, Watch>; own: number }>()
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
  add(watch: Watch): boolean {
    const held = this.#byConnection.get(watch.connection) ?? { byId: new Map(), own: 0 }
    const isFull = watch.isFeed
      ? this.feeds >= this.#maxFeeds
      : this.size - this.feeds >= MAX_WATCHES || held.own >= MAX_WATCHES_PER_CONNECTION
    if (isFull) return false
    this.#byConnection.set(watch.connection, held)
    held.byId.set(watch.watchId, watch)
    this.size++
    if (watch.isFeed) this.feeds++
    else held.own++
    return true
  }

  /** The watch must be open. */
  delete(watch: Watch): void {
    const held = this.#byConnection.get(watch.connection)!
    held.byId.delete(watch.watchId)
    if (held.byId.size === 0) this.#byConnection.delete(watch.connection)
    this.size--
    if (watch.isFeed) this.feeds--
    else held.own--
  }
}
