// The searches of one kind that are kept between queries. A search that a reader is using keeps its place, because
// readers that displaced each other's work might never finish. Further readers get a place in their order of arrival.
import type { Millis } from '@coppice/protocol'

/** A search is in use until nobody has asked for it for this long, in ms. */
const ABANDONED_MS = 3_000
/** Searches that are not in use are kept only while there are fewer than this many in all. */
const MAX_UNUSED = 32
/** The most readers whose order is remembered. Further ones wait behind them. */
const MAX_QUEUED = 65_536

export class KeptSearches<S> {
  readonly #limit: number
  /**
   * Each search with the time until which it is in use, least recently used first. The time is 0 for a search that has
   * never needed a second query, which costs less to repeat than to wait for.
   */
  readonly #searches = new Map<S, Millis>()
  /** The searches whose last page has been read. They stay until their place is needed, since it may be read again. */
  readonly #ended = new Set<S>()
  /** The tickets of the waiting readers in their order of arrival, each with the time at which it is abandoned. */
  readonly #queue = new Map<number, Millis>()
  /** The ticket of the current query, if its search has no place. */
  #withoutPlace: number | undefined

  constructor(limit: number) {
    this.#limit = limit
  }

  get all(): Iterable<S> {
    return this.#searches.keys()
  }

  /**
   * Returns the search that matches, or else a new one, or undefined if the reader must wait. `ticket` is a hash of what
   * the reader asks. A new reader gets one query even without a place, because most searches need no more.
   */
  take(now: Millis, ticket: number, matches: (search: S) => boolean, begin: () => S): S | undefined {
    this.#withoutPlace = undefined
    for (const search of this.#searches.keys()) {
      if (!matches(search)) continue
      this.#queue.delete(ticket)
      return search
    }
    while (this.#searches.size >= MAX_UNUSED && this.dropUnused(now) !== undefined);
    if (this.#hasPlaceFor(ticket, now)) {
      this.#queue.delete(ticket)
      if (this.#searches.size >= this.#limit) this.forget(this.#ended.values().next().value!)
    } else if (this.#queue.has(ticket)) return void this.#queue.set(ticket, now + ABANDONED_MS)
    else if (this.#queue.size >= MAX_QUEUED) return undefined
    else this.#withoutPlace = ticket
    return begin()
  }

  #hasPlaceFor(ticket: number, now: Millis): boolean {
    let free = this.#limit - this.#searches.size + this.#ended.size
    for (const [earlier, until] of this.#queue) {
      if (earlier === ticket) break
      if (until <= now) this.#queue.delete(earlier)
      else if (--free <= 0) break
    }
    return free > 0
  }

  /** Keeps the search that `take` has last returned, or queues its reader. */
  keep(search: S, now: Millis, isFinished: boolean): void {
    if (this.#withoutPlace !== undefined) {
      if (!isFinished) this.#queue.set(this.#withoutPlace, now + ABANDONED_MS)
      return
    }
    const isCheap = isFinished && !this.#searches.get(search)
    this.forget(search)
    this.#searches.set(search, isCheap ? 0 : now + ABANDONED_MS)
  }

  /** Gives up the place of a search, which stays available until the place is needed. */
  release(search: S): void {
    this.#searches.set(search, 0)
  }

  /** Offers the place of a search to readers that would otherwise wait, until the search is used again. */
  end(search: S): void {
    if (this.#searches.has(search)) this.#ended.add(search)
  }

  forget(search: S): void {
    this.#searches.delete(search)
    this.#ended.delete(search)
  }

  /** Drops and returns the oldest search that is not in use. */
  dropUnused(now: Millis, except?: S): S | undefined {
    for (const [search, until] of this.#searches) {
      if (until > now || search === except) continue
      this.forget(search)
      return search
    }
    return undefined
  }
}
