// The events of one source, for all watchers that have the same filter and are at about the same index. The fastest
// watcher sets the pace. Events are kept until all have taken them, and a watcher that lags too far is dropped.
import { firstWhere, Writer, type Index } from '@coppice/protocol'
import type { EventFilter } from '../../core/wire/etcd/events.ts'
import type { Revision } from '../../core/wire/etcd/model.ts'
import { EventSource, type EventClerk, type EventSink } from './event-source.ts'
import type { FeedMemory } from './feed-memory.ts'

/** The size up to which entries are sent together. A larger entry is sent alone, in parts. */
const BATCH_BYTES = 256 * 1024
/** The distance at which a watcher is dropped. A large entry counts as one batch. */
const MAX_LAG_BYTES = 16 * BATCH_BYTES
/** The memory that a part takes apart from its bytes. */
const PART_OVERHEAD_BYTES = 256
/** The pause before a replica that has reported too little progress is asked again, in ms. */
const PROGRESS_RETRY_MS = 5

/** The events of one log entry, which is one revision. */
export interface EntryEvents {
  readonly index: Index
  readonly revision: Revision
  bytes: number
  /** Each part has whole events. Undefined once the feed has given them up. */
  parts: Uint8Array[] | undefined
}

/** The next entries for a watcher. Watchers at the same index get the same object. */
export interface EventBatch {
  readonly entries: readonly EntryEvents[]
  /** A large batch is one entry, which may lack its parts. The parts of other batches are valid in this turn. */
  readonly isLarge: boolean
  /** Whether further events are ready. */
  readonly hasMore: boolean
  /** The watcher has no other events below this index. */
  readonly next: Index
}

export interface FeedReader {
  /** The reader has taken all events below this index. */
  next: Index
  feed: Feed | undefined
  /** Called when the reader should look at its feed. It must do so later, not within this call. */
  readonly wake: () => void
}

export interface FeedOwner {
  readonly clerk: EventClerk
  readonly filter: EventFilter
  readonly memory: FeedMemory
  /** Called when a feed is current and all its events have been taken. */
  onIdle(feed: Feed): void
  onClosed(feed: Feed): void
}

export class Feed implements EventSink {
  readonly readers = new Set<FeedReader>()
  readonly source: EventSource
  failure: { readonly error: unknown } | undefined
  readonly #owner: FeedOwner
  /** The feed has all events from this index on. */
  #first: Index
  /** The complete entries, oldest first, and how many of them the readers have not been told of. */
  readonly #entries: EntryEvents[] = []
  #unannounced = 0
  #lagBytes = 0
  /** The entry whose events are arriving, and those of them that are in no part yet. */
  #open: EntryEvents | undefined
  #events: Uint8Array[] = []
  /** The readers that have entries to take. */
  readonly #behind = new Set<FeedReader>()
  /** The readers that wait until the source has reached an index. */
  readonly #waiting = new Map<FeedReader, Index>()
  #cancelRetry: (() => void) | undefined
  #cached: { readonly to: Index; readonly batch: EventBatch } | undefined

  constructor(owner: FeedOwner, from: Index) {
    this.#owner = owner
    this.#first = from
    this.source = new EventSource(owner.clerk, owner.filter, from, this)
  }

  /** Whether a reader at this index would neither miss events nor wait for older ones. */
  suits(next: Index): boolean {
    return next >= this.#first && (next <= this.source.next || this.source.isCurrent)
  }

  add(reader: FeedReader): void {
    reader.feed = this
    this.readers.add(reader)
    if (this.#hasEntriesFor(reader)) this.#behind.add(reader)
  }

  remove(reader: FeedReader): void {
    reader.feed = undefined
    this.readers.delete(reader)
    if (this.#waiting.delete(reader)) reader.wake()
    if (this.#behind.delete(reader) && this.#behind.size === 0) this.#dropOldest(this.#entries.length)
    if (this.readers.size === 0) this.#close()
  }

  /** Returns the entries from `from` on and below `to`, as many as fit into a batch. */
  batchAt(from: Index, to: Index): EventBatch | undefined {
    const all = this.#entries
    const first = firstWhere(all, ({ index }) => index >= from)
    if (first === all.length || all[first]!.index >= to) return undefined
    if (this.#cached?.to === to && this.#cached.batch.entries[0] === all[first]) return this.#cached.batch
    let end = first + 1
    for (let { bytes } = all[first]!; end < all.length && all[end]!.index < to; end++)
      if ((bytes += all[end]!.bytes) > BATCH_BYTES) break
    const isLarge = all[first]!.bytes > BATCH_BYTES
    const next = all[end]?.index ?? this.source.next
    this.#cached = { to, batch: { entries: all.slice(first, end), isLarge, hasMore: end < all.length, next } }
    return this.#cached.batch
  }

  /** Moves a reader past what it has taken, and past the indexes that have no events. */
  settle(reader: FeedReader): void {
    if (this.#hasEntriesFor(reader)) {
      reader.next = this.#entries[firstWhere(this.#entries, ({ index }) => index >= reader.next)]!.index
      return
    }
    reader.next = Math.max(reader.next, this.source.next)
    this.source.resume()
    if (!this.#behind.delete(reader) || this.#behind.size > 0) return
    this.#dropOldest(this.#entries.length)
    if (this.source.isCurrent) this.#owner.onIdle(this)
  }

  /** Wakes the reader at the next entry, or when the source has reached `index`, below which all entries must be committed. */
  waitFor(reader: FeedReader, index: Index): void {
    if (this.#waiting.size === 0) this.source.requestProgress()
    this.#waiting.set(reader, index)
    this.source.resume()
  }

  onEvent(index: Index, revision: Revision, bytes: Uint8Array): void {
    if (this.#open?.index !== index) this.#endPart(index)
    this.#open ??= { index, revision, bytes: 0, parts: [] }
    this.#open.bytes += bytes.length
    if (this.#open.parts !== undefined) this.#events.push(bytes)
  }

  onAdvanced(): void {
    const { source } = this
    this.#cached = undefined
    this.#endPart(source.next)
    if (this.#unannounced > 0) this.#announce()
    if (this.#behind.size < this.readers.size || this.#waiting.size > 0) source.resume()
    for (const [reader, index] of this.#waiting) if (index <= source.next && this.#waiting.delete(reader)) reader.wake()
    if (this.#waiting.size > 0)
      this.#cancelRetry ??= this.#owner.clerk.clock.after(PROGRESS_RETRY_MS, () => {
        this.#cancelRetry = undefined
        if (this.#waiting.size > 0) source.requestProgress()
      })
    if (this.#behind.size === 0 && source.isCurrent) this.#owner.onIdle(this)
  }

  onFailed(error: unknown): void {
    this.failure = { error }
    this.#owner.onClosed(this)
    for (const reader of this.readers) reader.wake()
  }

  /** Frees memory. Of a large entry that is still arriving, only the size is recorded from now on. */
  shed(): void {
    if (this.#open !== undefined && this.#open.bytes > BATCH_BYTES) this.#release(this.#open)
    this.#dropOldest(this.#entries.length)
  }

  #hasEntriesFor({ next }: FeedReader): boolean {
    return this.#entries.length > 0 && this.#entries.at(-1)!.index >= next
  }

  /** Makes a part of the newest events, and completes their entry if it lies below `next`. */
  #endPart(next: Index): void {
    const entry = this.#open
    if (entry === undefined) return
    if (this.#events.length > 0) {
      const part = joined(this.#events)
      this.#events = []
      entry.parts!.push(part)
      this.#owner.memory.add(this, part.length + PART_OVERHEAD_BYTES, this.#owner.clerk.clock)
    }
    if (entry.index >= next) return
    this.#open = undefined
    this.#entries.push(entry)
    this.#unannounced++
    this.#lagBytes += lagOf(entry)
  }

  /** Wakes the readers for the new entries, and drops those that nobody needs or that only stragglers need. */
  #announce(): void {
    const entries = this.#entries
    const firstNew = entries.at(-this.#unannounced)!.index
    this.#unannounced = 0
    let [slowest, fastest] = [Infinity, 0]
    for (const reader of this.readers) {
      if (!this.#behind.has(reader)) reader.next = Math.max(reader.next, firstNew)
      slowest = Math.min(slowest, reader.next)
      fastest = Math.max(fastest, reader.next)
      if (!this.#hasEntriesFor(reader)) continue
      this.#behind.add(reader)
      this.#waiting.delete(reader)
      reader.wake()
    }
    let count = 0
    for (let lag = this.#lagBytes; count < entries.length; lag -= lagOf(entries[count++]!))
      if (entries[count]!.index >= (lag > MAX_LAG_BYTES ? fastest : slowest)) break
    this.#dropOldest(count)
  }

  #dropOldest(count: number): void {
    if (count === 0) return
    this.#cached = undefined
    for (const entry of this.#entries.splice(0, count)) {
      this.#release(entry)
      this.#lagBytes -= lagOf(entry)
      this.#first = entry.index + 1
    }
    for (const reader of this.#behind) if (reader.next < this.#first) this.remove(reader)
  }

  #release(entry: EntryEvents): void {
    if (entry.parts === undefined) return
    this.#owner.memory.add(this, -entry.bytes - PART_OVERHEAD_BYTES * entry.parts.length, this.#owner.clerk.clock)
    entry.parts = undefined
  }

  #close(): void {
    this.source.close()
    this.#cancelRetry?.()
    if (this.#open !== undefined) this.#release(this.#open)
    this.#owner.onClosed(this)
  }
}

function lagOf({ bytes }: EntryEvents): number {
  return Math.min(BATCH_BYTES, bytes + PART_OVERHEAD_BYTES)
}

export function joined(events: readonly Uint8Array[]): Uint8Array {
  if (events.length === 1) return events[0]!
  const out = new Writer(events.reduce((sum, { length }) => sum + length, 0))
  for (const event of events) out.rawRange(event, 0, event.length)
  return out.buffer
}
