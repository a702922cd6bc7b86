// The etcd watchers of one clerk. Watchers with the same filter share a feed, so the replica sends a change once however
// many there are. One that starts in the past or falls behind has another feed until it has caught up.
import { CompactedError, whenAborted, type AbortSignalLike, type Index } from '@coppice/protocol'
import { decodeEventFilter, encodeEventFilter, type EventFilter } from '../../core/wire/etcd/events.ts'
import { EventSource, type EventClerk } from './event-source.ts'
import type { FeedMemory } from './feed-memory.ts'
import { Feed, joined, type EntryEvents, type EventBatch, type FeedOwner, type FeedReader } from './feed.ts'

/** A fleet resumes at a few revisions, whose watchers arrive in any order. */
const NEWEST_FEEDS = 16
/** The heap that a watcher takes if it shares its feed. */
const WATCHER_BYTES = 1_024
/** The heap that a feed takes, here and at the replica. */
const WATCHED_RANGE_BYTES = 4_096
/** The heap holds a range's keys this many times. */
const KEY_COPIES = 3

/** The heap for the watchers of all hubs in a process. */
interface WatchMemory {
  usedBytes: number
  readonly limitBytes: number
}

/** There is no memory for another watcher. */
export class WatchMemoryFull extends Error {}

export class EventHub {
  readonly #clerk: EventClerk
  readonly #memory: FeedMemory
  readonly #byFilter = new Map<string, Feeds>()
  readonly #heap: WatchMemory

  constructor(clerk: EventClerk, memory: FeedMemory, heap: WatchMemory = { usedBytes: 0, limitBytes: Infinity }) {
    this.#heap = heap
    this.#clerk = clerk
    this.#memory = memory
  }

  /**
   * Subscribes to the events from index `from` on. It must not lie in the future, because a replica would not answer.
   * Call `peek` at first, and after each `wake`. Throws WatchMemoryFull, unless the subscription is the only one of a
   * call that `isAdmitted` already, such as a wait for a lock.
   */
  subscribe(filter: EventFilter, from: Index, wake: () => void, { isAdmitted = false } = {}): Subscription {
    const view = encodeEventFilter(filter)
    const key = String.fromCharCode(...view)
    const heap = this.#heap
    const rangeBytes = WATCHED_RANGE_BYTES + KEY_COPIES * view.length
    const bytes = WATCHER_BYTES + (this.#byFilter.has(key) ? 0 : rangeBytes)
    if (!isAdmitted && heap.usedBytes + bytes > heap.limitBytes) throw new WatchMemoryFull()
    const feeds = this.#byFilter.get(key) ?? new Feeds(this.#clerk, decodeEventFilter(view)!, this.#memory)
    const subscription = new Subscription(feeds, from, wake, () => {
      heap.usedBytes -= WATCHER_BYTES
      feeds.subscriptions--
      if (feeds.subscriptions > 0) return
      heap.usedBytes -= rangeBytes
      this.#byFilter.delete(key)
    })
    this.#byFilter.set(key, feeds)
    heap.usedBytes += bytes
    feeds.subscriptions++
    return subscription
  }
}

/** The feeds of one filter. */
class Feeds implements FeedOwner {
  readonly clerk: EventClerk
  readonly filter: EventFilter
  readonly memory: FeedMemory
  subscriptions = 0
  /** The feed into which the others merge when they have caught up. */
  #main: Feed | undefined
  /** Watchers that resume together find each other in the newest feeds. */
  #newest: Feed[] = []

  constructor(clerk: EventClerk, filter: EventFilter, memory: FeedMemory) {
    this.clerk = clerk
    this.filter = filter
    this.memory = memory
  }

  attach(reader: FeedReader): void {
    let feed = [this.#main, ...this.#newest].find((each) => each?.suits(reader.next))
    if (feed === undefined) {
      feed = new Feed(this, reader.next)
      this.#newest = [feed, ...this.#newest].slice(0, NEWEST_FEEDS)
    }
    feed.add(reader)
  }

  onIdle(feed: Feed): void {
    const main = this.#main
    if (main === undefined || !main.source.isCurrent) this.#main = feed
    else if (main !== feed && main.suits(feed.source.next)) {
      for (const reader of feed.readers) {
        reader.next = Math.max(reader.next, feed.source.next)
        feed.remove(reader)
        main.add(reader)
        reader.wake()
      }
    }
  }

  onClosed(feed: Feed): void {
    if (this.#main === feed) this.#main = undefined
    this.#newest = this.#newest.filter((each) => each !== feed)
  }
}

/** One watcher's position in the events. */
export class Subscription implements FeedReader {
  next: Index
  feed: Feed | undefined
  readonly wake: () => void
  readonly #feeds: Feeds
  readonly #onClose: () => void

  constructor(feeds: Feeds, from: Index, wake: () => void, onClose: () => void) {
    this.next = from
    this.wake = wake
    this.#feeds = feeds
    this.#onClose = onClose
    feeds.attach(this)
  }

  /** Whether events arrive as they are committed. */
  get isCurrent(): boolean {
    return this.feed?.source.isCurrent === true
  }

  /**
   * Returns the next events below index `to`. If there are none yet, `wake` is called when there are, or when `next` can
   * reach `to`. A batch that has room for more is withheld until it reaches `fillTo`. Both indexes, if given, must be
   * committed. Throws if the watch has failed; the floor of a CompactedError is a revision.
   */
  peek(to: Index = Infinity, fillTo: Index = 0): EventBatch | undefined {
    if (this.feed === undefined) this.#feeds.attach(this)
    // Settling may move the watcher to the main feed.
    this.feed!.settle(this)
    const feed = this.feed!
    const batch = feed.batchAt(this.next, to)
    if (feed.failure !== undefined) {
      const { error } = feed.failure
      if (!(error instanceof CompactedError)) throw error
      if (batch !== undefined || this.next >= to) return batch
      if (this.next <= feed.source.next) throw error
      // The feed has lost events that this watcher does not need.
      feed.remove(this)
      return this.peek(to, fillTo)
    }
    if (batch !== undefined && (batch.hasMore || batch.next >= fillTo)) return batch
    if (batch !== undefined) feed.waitFor(this, fillTo)
    else if (to !== Infinity && this.next < to) feed.waitFor(this, to)
    return undefined
  }

  /** Leaves out the events below `index`, which may lie in the future. */
  skipTo(index: Index): void {
    this.next = Math.max(this.next, index)
  }

  /** Moves past a batch. Returns whether `peek` must be called again without waiting for `wake`. */
  take(batch: EventBatch): boolean {
    this.next = Math.max(this.next, batch.next)
    this.feed?.settle(this)
    return this.feed === undefined || this.feed.failure !== undefined || this.next < this.feed.source.next
  }

  /** Yields the events of a large entry. What the feed has given up is read again, at the pace of the caller. */
  async *partsOf(entry: EntryEvents, signal?: AbortSignalLike): AsyncGenerator<Uint8Array> {
    let sent = 0
    for (let i = 0; entry.parts !== undefined && sent < entry.bytes; i++) {
      sent += entry.parts[i]!.length
      yield entry.parts[i]!
    }
    if (sent < entry.bytes) yield* this.#readAgain(entry, sent, signal)
  }

  async *#readAgain(entry: EntryEvents, skippedBytes: number, signal?: AbortSignalLike): AsyncGenerator<Uint8Array> {
    const events: Uint8Array[] = []
    let seen = 0
    let failure: { readonly error: unknown } | undefined
    let resume: (() => void) | undefined
    const source = new EventSource(this.#feeds.clerk, this.#feeds.filter, entry.index, {
      onEvent: (index, _revision, bytes) => {
        if (index === entry.index && (seen += bytes.length) > skippedBytes) events.push(bytes)
      },
      onAdvanced: () => resume?.(),
      onFailed: (error) => {
        failure = { error }
        resume?.()
      },
    })
    const stopListening = whenAborted(signal, () => resume?.())
    try {
      for (;;) {
        if (signal?.aborted === true) throw signal.reason
        if (seen > entry.bytes || (seen < entry.bytes && source.next > entry.index))
          throw new Error(`the events of revision ${entry.revision} had ${entry.bytes} bytes, and now have ${seen}`)
        if (events.length > 0) yield joined(events.splice(0))
        else if (seen === entry.bytes) return
        else if (failure !== undefined) throw failure.error
        else {
          source.resume()
          await new Promise<void>((resolve) => (resume = resolve))
        }
      }
    } finally {
      stopListening()
      source.close()
    }
  }

  /** Must be called exactly once. */
  close(): void {
    this.feed?.remove(this)
    this.#onClose()
  }
}
