// Answers questions about the past by searching the journal (PROTOCOL 9). There is no index by key, so writes pay
// nothing for these reads, and memory does not grow with the history. A search that one query cannot finish is kept, so
// that the repeated query continues it. A method returns undefined in that case.
import { GENESIS_NEXT, MAX_PAGE_BYTES, readU53, type Index, type Millis } from '@coppice/protocol'
import { UNDO, type Position } from '@coppice/replica'
import { compareKeys } from '../../wire/etcd/model.js'
import { KEY_MISSING } from '../../wire/past-replies.js'
import type { KeyHistory } from './key-history.js'
import { KeyScanner } from './key-scanner.js'
import type { Keys, KeyState } from './key-state.js'
import { RangeSearch, type Bounds } from './range-search.js'

const MAX_KEY_SEARCHES = 64
const MAX_RANGE_SEARCHES = 8
/** A search for a range holds up to this fraction of the history's size, within these limits. */
const RANGE_PART = 1 / 2
const MIN_RANGE_BYTES = 256
const MAX_RANGE_BYTES = 16 * 1024 * 1024
/** An unfinished search keeps its place until nobody has asked for it for this long, in ms. */
const ABANDONED_MS = 5_000

/** A change of one key: its entry, and the undo part that holds its time and the state before it. */
export interface KeyChange {
  readonly index: Index
  readonly undo: Uint8Array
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

/** A bounded number of searches of one kind. If more are needed, they wait, so that the others finish. */
class Kept<S> {
  readonly #limit: number
  /** Each search with the time until which it keeps its place, least recently used first. */
  readonly #searches = new Map<S, Millis>()

  constructor(limit: number) {
    this.#limit = limit
  }

  find(matches: (search: S) => boolean): S | undefined {
    for (const search of this.#searches.keys()) if (matches(search)) return search
    return undefined
  }

  keep(search: S, now: Millis, isFinished: boolean): void {
    const searches = this.#searches
    searches.delete(search)
    if (searches.size === this.#limit) {
      const [idle] = [...searches].find(([, until]) => until <= now) ?? []
      if (idle === undefined) return
      searches.delete(idle)
    }
    searches.set(search, isFinished ? now : now + ABANDONED_MS)
  }

  forget(search: S): void {
    this.#searches.delete(search)
  }
}

export class Searches {
  /** The log time of the newest query. */
  askedAt: Millis = 0
  readonly #store: Keys
  readonly #history: KeyHistory
  readonly #scanner: KeyScanner
  readonly #states = new Kept<StateSearch>(MAX_KEY_SEARCHES)
  readonly #versions = new Kept<VersionSearch>(MAX_RANGE_SEARCHES)
  readonly #ranges = new Kept<RangeSearch>(MAX_RANGE_SEARCHES)

  constructor(store: Keys, history: KeyHistory) {
    this.#store = store
    this.#history = history
    this.#scanner = new KeyScanner(history.journal)
  }

  /** Must be called at the start of each query. */
  beginQuery(now: Millis): this {
    this.askedAt = now
    this.#scanner.beginQuery()
    return this
  }

  /** Reads the state of a key right after entry `at`, which the history must reach. It is valid for this query. */
  stateAt(key: Uint8Array, at: Index, into: KeyState): KeyState | undefined {
    const { journal } = this.#history
    into.present(this.#store, this.#store.keys.find(key, 0, key.length), key, 0, key.length)
    if (into.kind !== KEY_MISSING && into.version <= at) return into
    const search = this.#states.find((each) => each.at === at && compareKeys(each.key, key) === 0) ?? {
      key: key.slice(),
      at,
      position: journal.blockStartOf(at + 1),
    }
    let isFound = false
    search.position = this.#scanner.scan(search.position, journal.end, key, (b, undoAt, start, index) => {
      isFound = index > at
      if (isFound) into.previous(b, undoAt, start)
      return !isFound
    })
    if (!isFound && search.position < journal.end) return void this.#states.keep(search, this.askedAt, false)
    this.#states.forget(search)
    return into
  }

  /** Finds the keys of a range as of entry `at`, which the history must reach. The result is valid for this query. */
  rangeAt(at: Index, bounds: Bounds, reverse: boolean): RangeSearch | undefined {
    const { journal, keptBytes } = this.#history
    const maxBytes = Math.min(MAX_RANGE_BYTES, Math.max(MIN_RANGE_BYTES, keptBytes * RANGE_PART))
    const search =
      this.#ranges.find((each) => each.at === at && each.reverse === reverse && each.covers(bounds)) ??
      new RangeSearch(journal, at, bounds, reverse, maxBytes)
    const isFinished = search.advance(this.#scanner)
    this.#ranges.keep(search, this.askedAt, isFinished)
    // The newest changes may have narrowed the search's window.
    return isFinished && search.covers(bounds) ? search : undefined
  }

  /** Discards a search, so that the next query begins a new one. */
  forget(search: RangeSearch | KeyChanges): void {
    if (search instanceof RangeSearch) this.#ranges.forget(search)
    else this.#versions.forget(search as VersionSearch)
  }

  /** Finds a page of a key's changes below the index `before`, which may be Infinity. */
  changesOf(key: Uint8Array, before: Index): KeyChanges | undefined {
    const { journal } = this.#history
    const search =
      this.#versions.find((each) => each.before === before && compareKeys(each.key, key) === 0) ??
      this.#newVersionSearch(key, before)
    /** Returns the changes in [from, to), newest first, and the position at which the scan stopped. */
    const collect = (from: Position, to: Position): [KeyChange[], Position] => {
      const found: KeyChange[] = []
      const stop = this.#scanner.scan(from, to, key, (b, undoAt, start, index) => {
        if (index >= before) return true
        search.bytes += UNDO.head + start - undoAt
        return found.push({ index, undo: b.slice(undoAt, start) }) > 0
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
   * Returns the newest entry that had changed a key at `time`, 0 if there was none, or 'gone' if the history does not
   * reach that far back.
   */
  indexAtTime(time: Millis): Index | 'gone' | undefined {
    const { journal } = this.#history
    const { blocks, undoFloor } = journal
    const number = journal.findBlock((block) => block.undoIndex > 0 && block.undoTime > time)
    const later = blocks[number]
    let found = blocks[number - 1]?.undoIndex ?? 0
    if (later !== undefined) {
      if (later.bytes === undefined) return void (journal.wanted = later.at)
      this.#scanner.scan(later.at, later.at + later.length, undefined, (b, undoAt, _start, index) => {
        const isEarlier = readU53(b, undoAt + UNDO.time) <= time
        if (isEarlier) found = index
        return isEarlier
      })
    }
    return found < undoFloor && undoFloor > GENESIS_NEXT ? 'gone' : found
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
