// Collects the states that the keys of a range had after one entry, for those keys that have changed since (PROTOCOL
// 9). A key whose current version is not above that entry is unchanged. Any other key that is not collected was
// missing.
//
// The blocks on the disk that only overwrite keys are read last. The other blocks determine how many keys there were, so a
// count needs none of them, and a list needs them only until it has found every key.
import { CHANGE_HEADER_BYTES, changeKind, changeTopicEnd, readU53, type Index } from '@coppice/protocol'
import { UNDO, type Block, type Journal, type Position } from '@coppice/replica'
import { StoredValue } from '../stored-value.ts'
import { Table } from '../../table/table.ts'
import { countWork, VISIT_WORK } from '../../table/work.ts'
import { CHANGE_PUT } from '../../wire/changes.ts'
import { compareKeys } from '../../wire/etcd/model.ts'
import { isReserved } from '../../wire/etcd/reserved-keys.ts'
import { KEY_MISSING } from '../../wire/replies/past-replies.ts'
import { compareTopic, type KeyScanner, type VisitUndo } from './key-scanner.ts'
import type { KeyState } from './key-state.ts'

/** Collecting a key takes as long as examining this many records, plus one for each so many bytes. */
const RECORDS_PER_KEY = 16
const BYTES_PER_RECORD = 256
/** The memory for the reference to a value. */
const STORED_VALUE_BYTES = 320
/** Finding the changed keys of a larger range would take too long for one query. */
const MAX_COMPARED_KEYS = 16_384

/** The keys from `start` up to, but excluding, `end`. An empty `end` is no bound. */
export interface Bounds {
  readonly start: Uint8Array
  readonly end: Uint8Array
}

/** Returns the least key that sorts after `key`. */
export function keyAfter(key: Uint8Array): Uint8Array {
  const after = new Uint8Array(key.length + 1)
  after.set(key)
  return after
}

export class RangeSearch {
  readonly at: Index
  readonly bounds: Bounds
  readonly reverse: boolean
  /** The collected keys, each with the undo part that holds its state. */
  readonly keys = new Table()
  /**
   * The part of `bounds` for which `keys` is complete. To stay within its memory, the search gives up the keys that a
   * reader would reach last. The window then ends with a collected key.
   */
  window: Bounds
  /** False if a key in `bounds` may have changed since that entry. */
  isUnchanged = true
  /** The number of keys in `bounds` at that entry, minus their number now. Reserved keys do not count. */
  surplus = 0
  /** The numbers of such keys at that entry from `start` on, as readers have counted them. The starts ascend. */
  readonly counts: { readonly start: Uint8Array; readonly keys: number }[] = []
  readonly #journal: Journal
  /** The values that the collected undo parts lack, by their handles. */
  readonly #stored = new Map<number, StoredValue>()
  readonly #current: Table
  #position: Position
  /** The blocks before `#position` that have not been searched, oldest first. */
  #skipped: Block[] = []
  /** The number of keys whose first change is in those blocks. Undefined until it is needed. */
  #unfound: number | undefined
  /** The keys that the searched records have removed, minus those that they have added, and the keys found in them. */
  #removed = 0
  #found = 0

  /** `current` has the keys as they are now. */
  constructor(journal: Journal, current: Table, at: Index, { start, end }: Bounds, reverse: boolean) {
    this.at = at
    this.bounds = this.window = { start: start.slice(), end: end.slice() }
    this.reverse = reverse
    this.#journal = journal
    this.#current = current
    this.#position = journal.blockStartOf(at + 1)
  }

  /**
   * Whether the search can serve a page of this range: it ends as the searched range does, and begins in the window.
   */
  covers({ start, end }: Bounds): boolean {
    const { bounds, window } = this
    const isWhole = window === bounds
    if (!this.reverse) {
      const isInside = compareKeys(start, bounds.start) >= 0 && (isWhole || compareKeys(start, window.end) < 0)
      return isInside && compareKeys(end, bounds.end) === 0
    }
    const isInside = compareEnds(end, bounds.end) <= 0 && (isWhole || compareEnds(end, window.start) > 0)
    return isInside && compareKeys(start, bounds.start) === 0
  }

  /**
   * Returns true if the search is complete, or with `onlyCounts` if its `surplus` is. Its results are valid until the next
   * change. `shareOf` returns the bytes that it may hold.
   */
  advance(scanner: KeyScanner, shareOf: () => number, onlyCounts: boolean): boolean {
    let maxBytes: number | undefined
    const { at, keys } = this
    const span = { ...this.bounds, single: false }
    const visit: VisitUndo = (b, undoAt, start, index) => {
      if (index <= at) return true
      this.isUnchanged = false
      const keyStart = start + CHANGE_HEADER_BYTES
      const keyEnd = changeTopicEnd(b, start)
      const existed = b[undoAt + UNDO.kind] !== KEY_MISSING
      const removed = Number(existed) - Number(changeKind(b, start) === CHANGE_PUT)
      this.#removed += removed
      if (!isReserved(b, keyStart, keyEnd)) this.surplus += removed
      // Only a key's first change after the entry replaces a state that is as old as the entry.
      if (!existed || readU53(b, undoAt + UNDO.version) > at) return true
      this.#found++
      if (this.window !== this.bounds && !contains(this.window, b, start)) return true
      maxBytes ??= shareOf()
      keys.put(keys.find(b, keyStart, keyEnd), 1, b, keyStart, keyEnd, b, undoAt, start)
      const stored = StoredValue.before(this.#journal, b, undoAt, start)
      if (stored !== undefined) this.#stored.set(keys.find(b, keyStart, keyEnd), stored)
      scanner.left -= RECORDS_PER_KEY + (start - undoAt) / BYTES_PER_RECORD
      while (this.bytes > maxBytes && keys.count > 1) this.#shrink()
      return true
    }
    const { end } = this.#journal
    const skippedBefore = this.#skipped.length
    this.#position = scanner.scan(this.#position, end, span, visit, this.#skipped)
    if (this.#skipped.length > skippedBefore) {
      this.isUnchanged = false
      this.#unfound = undefined
    }
    if (this.#position < end) return false
    if (onlyCounts || this.#skipped.length === 0) return true
    this.#unfound ??= this.#changedKeys() + this.#removed - this.#found
    while (this.#unfound > 0 && this.#skipped.length > 0) {
      const block = this.#skipped[0]!
      const [blockEnd, foundBefore] = [block.at + block.length, this.#found]
      if (scanner.scan(block.at, blockEnd, span, visit) < blockEnd) return false
      this.#unfound -= this.#found - foundBefore
      this.#skipped.shift()
    }
    this.#skipped = []
    return true
  }

  /** Returns the number of current keys in `bounds` that are newer than the entry, or Infinity for a large range. */
  #changedKeys(): number {
    const table = this.#current
    const { start, end } = this.bounds
    let [visited, changed] = [0, 0]
    table.scan(start, 0, start.length, false, (handle) => {
      if (end.length > 0 && table.compareKey(handle, end) >= 0) return false
      if (table.versionOf(handle) > this.at) changed++
      visited++
      return visited <= MAX_COMPARED_KEYS
    })
    countWork(visited * VISIT_WORK)
    return visited > MAX_COMPARED_KEYS ? Infinity : changed
  }

  /** Whether a reader of this range has read the whole window, and asks for what follows it. */
  precedes({ start, end }: Bounds): boolean {
    if (this.window === this.bounds) return false
    return compareKeys(this.reverse ? end : start, this.reverse ? this.window.start : this.window.end) === 0
  }

  get bytes(): number {
    return this.keys.usedBytes + STORED_VALUE_BYTES * this.#stored.size
  }

  /** Reads the state of a collected key. */
  read(handle: number, into: KeyState): KeyState {
    const undo = this.keys.valueOf(handle)
    return into.previous(undo, 0, undo.length, this.#stored.get(handle))
  }

  #shrink(): void {
    const { keys, bounds, reverse } = this
    const last: Uint8Array[] = []
    const collect = (handle: number): boolean => last.push(keys.keyOf(handle)) < 2
    if (reverse) keys.scan(bounds.start, 0, 0, false, collect)
    else keys.scanBack(bounds.start, 0, 0, collect)
    const [dropped, kept] = last as [Uint8Array, Uint8Array]
    const handle = keys.find(dropped, 0, dropped.length)
    keys.remove(handle, 1)
    this.#stored.delete(handle)
    this.window = reverse ? { start: kept, end: bounds.end } : { start: bounds.start, end: keyAfter(kept) }
  }
}

function contains({ start, end }: Bounds, b: Uint8Array, change: number): boolean {
  return compareTopic(b, change, start) >= 0 && (end.length === 0 || compareTopic(b, change, end) < 0)
}

/** Compares two upper bounds, of which an empty one is the highest. */
function compareEnds(a: Uint8Array, b: Uint8Array): number {
  return a.length === 0 || b.length === 0 ? Number(a.length === 0) - Number(b.length === 0) : compareKeys(a, b)
}
