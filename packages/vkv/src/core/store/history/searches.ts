// Answers questions about the past by searching those blocks of the journal whose summaries match (PROTOCOL 9). A search
// that one query cannot finish is kept, so that the repeated query continues it. A method returns undefined in that case.
import { GENESIS_NEXT, MAX_PAGE_BYTES, readU53, type Index, type Millis } from '@coppice/protocol'
import { UNDO, type Position } from '@coppice/replica'
import { hashKey } from '../../table/hash-index.ts'
import { StoredValue } from '../stored-value.ts'
import { compareKeys, type Span } from '../../wire/etcd/model.ts'
import { KEY_MISSING } from '../../wire/replies/past-replies.ts'
import { ValueOrders } from '../value-orders.ts'
import { KeptSearches } from './kept-searches.ts'
import type { KeyHistory } from './key-history.ts'
import { KeyScanner } from './key-scanner.ts'
import type { Keys, KeyState } from './key-state.ts'
import { RangeSearch, type Bounds } from './range-search.ts'

/** The number of searches for the state of a key or a range, and for the versions of a key, which hold a page each. */
const MAX_SEARCHES = 512
const MAX_VERSION_SEARCHES = 32
/** A search for a range holds up to this fraction of the history's size, within these limits. */
const RANGE_PART = 1 / 2
const MIN_RANGE_BYTES = 256
const MAX_RANGE_BYTES = 16 * 1024 * 1024
/** The searches for ranges share this much memory. Each may hold a small amount even if none is left. */
const SHARED_BYTES = 128 * 1024 * 1024
const ASSURED_BYTES = 128 * 1024

const only = (key: Uint8Array): Span => ({ start: key, end: key, single: true })
const ticketOf = (key: Uint8Array, index: Index): number => hashKey(key, 0, key.length) ^ index

/** A change of one key: its entry, and the undo part that holds its time and the state before it. */
export interface KeyChange {
  readonly index: Index
  readonly undo: Uint8Array
  readonly stored: StoredValue | undefined
}

/** The newest changes of a key below an index, newest first. */
export interface KeyChanges {
  readonly changes: KeyChange[]
  /** False if there may be older ones. */
  isComplete: boolean
}

interface StateSearch {
  readonly key: Uint8Array
  readonly at: Index
  position: Position
}

interface VersionSearch extends KeyChanges {
  readonly key: Uint8Array
  readonly before: Index
  /** The records in [from, to) have been searched. */
  from: Position
  to: Position
  bytes: number
}

export class Searches {
  /** The log time of the newest query. */
  askedAt: Millis = 0
  /** Whether the newest query has found no place for its search. Its reader should pause before it asks again. */
  isQueued = false
  /** Comparisons of current values, which are continued and freed like searches. */
  readonly valueOrders = new ValueOrders()
  /** Whether the searches may hold references that have not been verified. */
  readonly usesOutlines: boolean
  readonly #store: Keys
  readonly #history: KeyHistory
  readonly #scanner: KeyScanner
  readonly #states = new KeptSearches<StateSearch>(MAX_SEARCHES)
  readonly #versions = new KeptSearches<VersionSearch>(MAX_VERSION_SEARCHES)
  readonly #ranges = new KeptSearches<RangeSearch>(MAX_SEARCHES)

  constructor(store: Keys, history: KeyHistory) {
    this.usesOutlines = history.journal.usesOutlines
    this.#store = store
    this.#history = history
    this.#scanner = new KeyScanner(history.journal)
  }

  /** Must be called at the start of each query. */
  beginQuery(now: Millis): this {
    this.askedAt = now
    this.isQueued = false
    this.#scanner.beginQuery()
    return this
  }

  /** Reads the state of a key right after entry `at`, which the history must reach. It is valid for this query. */
  stateAt(key: Uint8Array, at: Index, into: KeyState): KeyState | undefined {
    const { journal } = this.#history
    into.present(this.#store, this.#store.keys.find(key, 0, key.length), key, 0, key.length)
    if (into.kind !== KEY_MISSING && into.version <= at) return into
    const search = this.#states.take(
      this.askedAt,
      ticketOf(key, at),
      (each) => each.at === at && compareKeys(each.key, key) === 0,
      () => ({ key: key.slice(), at, position: journal.blockStartOf(at + 1) }),
    )
    if (search === undefined) return void (this.isQueued = true)
    let isFound = false
    search.position = this.#scanner.scan(search.position, journal.end, only(key), (b, undoAt, start, index) => {
      isFound = index > at
      if (isFound) into.previous(b, undoAt, start, StoredValue.before(journal, b, undoAt, start))
      return !isFound
    })
    if (!isFound && search.position < journal.end) return void this.#states.keep(search, this.askedAt, false)
    this.#states.forget(search)
    return into
  }

  /**
   * Finds the keys of a range as of entry `at`, which the history must reach. The result is valid for this query. A kept
   * search is used only if it `suits` the reader. With `onlyCounts`, the result may serve only to count the keys of `bounds`.
   */
  rangeAt(
    at: Index,
    bounds: Bounds,
    reverse: boolean,
    suits?: (kept: RangeSearch) => boolean,
    onlyCounts = false,
  ): RangeSearch | undefined {
    const isAlike = (each: RangeSearch): boolean => each.at === at && each.reverse === reverse
    for (const each of this.#ranges.all) if (isAlike(each) && each.precedes(bounds)) this.#ranges.release(each)
    const search = this.#ranges.take(
      this.askedAt,
      ticketOf(reverse ? bounds.end : bounds.start, at),
      (each) => isAlike(each) && each.covers(bounds) && suits?.(each) !== false,
      () => new RangeSearch(this.#history.journal, this.#store.keys, at, bounds, reverse),
    )
    if (search === undefined) return void (this.isQueued = true)
    // The count of a part of the searched range subtracts the keys before that part.
    const needsNoKeys = onlyCounts && compareKeys(bounds.start, search.bounds.start) === 0
    const isFinished = search.advance(this.#scanner, () => this.#shareOf(search), needsNoKeys)
    this.#ranges.keep(search, this.askedAt, isFinished)
    // The newest changes may have narrowed the search's window.
    return isFinished && search.covers(bounds) ? search : undefined
  }

  /** Notes that a reader has had the last page of its range. */
  end(search: RangeSearch): void {
    this.#ranges.end(search)
  }

  /** Discards a search, so that the next query begins a new one. */
  forget(search: KeyChanges): void {
    this.#versions.forget(search as VersionSearch)
  }

  /** Finds a page of a key's changes below the index `before`, which may be Infinity. */
  changesOf(key: Uint8Array, before: Index): KeyChanges | undefined {
    const { journal } = this.#history
    const search = this.#versions.take(
      this.askedAt,
      ticketOf(key, before),
      (each) => each.before === before && compareKeys(each.key, key) === 0,
      () => this.#newVersionSearch(key, before),
    )
    if (search === undefined) return void (this.isQueued = true)
    /** Returns the changes in [from, to), newest first, and the position at which the scan stopped. */
    const collect = (from: Position, to: Position): [KeyChange[], Position] => {
      const found: KeyChange[] = []
      const stop = this.#scanner.scan(from, to, only(key), (b, undoAt, start, index) => {
        if (index >= before) return true
        const stored = StoredValue.before(journal, b, undoAt, start)
        search.bytes += UNDO.head + Math.max(start - undoAt, stored?.length ?? 0)
        return found.push({ index, undo: b.slice(undoAt, start), stored }) > 0
      })
      return [found.reverse(), stop]
    }
    while (search.from > journal.start && search.bytes < MAX_PAGE_BYTES) {
      const { at } = journal.blockAt(search.from - 1)
      const [older, stop] = collect(at, search.from)
      if (stop < search.from) return void this.#versions.keep(search, this.askedAt, false)
      search.changes.push(...older)
      search.from = at
    }
    const end = this.#endOfEntry(before - 1)
    const [newer, stop] = collect(search.to, end)
    if (newer.length > 0) search.changes.unshift(...newer)
    search.to = stop
    search.isComplete = search.from <= journal.start
    this.#versions.keep(search, this.askedAt, stop >= end)
    return stop >= end ? search : undefined
  }

  /**
   * Returns the newest entry that changed a key and `isOldEnough`, 0 if there is none, or 'gone' if the history does
   * not reach that far back. If an entry is old enough, all earlier ones must be too.
   */
  newestChange(isOldEnough: (index: Index, time: Millis) => boolean): Index | 'gone' | undefined {
    const { journal } = this.#history
    const { blocks, undoFloor } = journal
    const number = journal.findBlock((block) => block.undoIndex > 0 && !isOldEnough(block.undoIndex, block.undoTime))
    const later = blocks[number]
    let found = blocks[number - 1]?.undoIndex ?? 0
    if (later !== undefined) {
      const stop = journal.search(later, later.at, later.at + later.length, (b, start, _end, index, undoAt) => {
        if (undoAt === start) return true
        const isEarlier = isOldEnough(index, readU53(b, undoAt + UNDO.time))
        if (isEarlier) found = index
        return isEarlier
      })
      if (stop === undefined) return undefined
    }
    return found < undoFloor && undoFloor > GENESIS_NEXT ? 'gone' : found
  }

  /** Returns the memory that a search may hold. With less, its reader needs more passes, but nobody loses any work. */
  #shareOf(search: RangeSearch): number {
    let free = SHARED_BYTES
    for (const each of this.#ranges.all) if (each !== search) free -= each.bytes
    for (let unused; free < SHARED_BYTES / 2 && (unused = this.#ranges.dropUnused(this.askedAt, search));)
      free += unused.bytes
    let sharers = 1
    for (const each of this.#ranges.all) if (each.bytes > ASSURED_BYTES) sharers++
    // A part of the free memory is left for readers that come later.
    const share = Math.max(ASSURED_BYTES, search.bytes, Math.min(free / 4, SHARED_BYTES / sharers))
    return Math.min(share, MAX_RANGE_BYTES, Math.max(MIN_RANGE_BYTES, this.#history.keptBytes * RANGE_PART))
  }

  #newVersionSearch(key: Uint8Array, before: Index): VersionSearch {
    const end = this.#endOfEntry(before - 1)
    return { key: key.slice(), before, from: end, to: end, bytes: 0, changes: [], isComplete: false }
  }

  /** Returns the end of a block, or of the journal, before which all records up to entry `index` lie. */
  #endOfEntry(index: Index): Position {
    const { journal } = this.#history
    return journal.blocks[journal.findBlock((block) => block.firstIndex > index)]?.at ?? journal.end
  }
}
