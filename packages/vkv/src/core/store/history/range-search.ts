// Collects the states that the keys of a range had after one entry, for those keys that have changed since (PROTOCOL
// 9). A key whose current version is not above that entry is unchanged. Any other key that is not collected was
// missing.
import { CHANGE_HEADER_BYTES, changeKind, changeTopicEnd, readU53, type Index } from '@coppice/protocol'
import { UNDO, type Journal, type Position } from '@coppice/replica'
import { StoredValue } from '../stored-value.js'
import { Table } from '../../table/table.js'
import { CHANGE_PUT } from '../../wire/changes.js'
import { compareKeys } from '../../wire/etcd/model.js'
import { isReserved } from '../../wire/etcd/reserved-keys.js'
import { KEY_MISSING } from '../../wire/past-replies.js'
import { compareTopic, type KeyScanner } from './key-scanner.js'
import type { KeyState } from './key-state.js'

/** Collecting a key takes as long as examining this many records, plus one for each so many bytes. */
const RECORDS_PER_KEY = 16
const BYTES_PER_RECORD = 256
/** The memory for the reference to a value. */
const STORED_VALUE_BYTES = 320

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
  /** Whether no key in `bounds` has changed since that entry. */
  isUnchanged = true
  /** The number of keys in `bounds` at that entry, minus their number now. Reserved keys do not count. */
  surplus = 0
  /** The numbers of such keys at that entry from `start` on, as readers have counted them. The starts ascend. */
  readonly counts: { readonly start: Uint8Array; readonly keys: number }[] = []
  readonly #journal: Journal
  /** The values that the collected undo parts lack, by their handles. */
  readonly #stored = new Map<number, StoredValue>()
  #position: Position

  constructor(journal: Journal, at: Index, { start, end }: Bounds, reverse: boolean) {
    this.at = at
    this.bounds = this.window = { start: start.slice(), end: end.slice() }
    this.reverse = reverse
    this.#journal = journal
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
   * Returns true if the search has reached the end of the journal. Its results are valid until the next change.
   * `shareOf` returns the bytes that it may hold.
   */
  advance(scanner: KeyScanner, shareOf: () => number): boolean {
    let maxBytes: number | undefined
    const { at, keys } = this
    const { end } = this.#journal
    this.#position = scanner.scan(this.#position, end, { ...this.bounds, single: false }, (b, undoAt, start, index) => {
      if (index <= at) return true
      this.isUnchanged = false
      const keyStart = start + CHANGE_HEADER_BYTES
      const keyEnd = changeTopicEnd(b, start)
      const existed = b[undoAt + UNDO.kind] !== KEY_MISSING
      if (!isReserved(b, keyStart, keyEnd))
        this.surplus += Number(existed) - Number(changeKind(b, start) === CHANGE_PUT)
      // Only a key's first change after the entry replaces a state that is as old as the entry.
      if (!existed || readU53(b, undoAt + UNDO.version) > at) return true
      if (this.window !== this.bounds && !contains(this.window, b, start)) return true
      maxBytes ??= shareOf()
      keys.put(keys.find(b, keyStart, keyEnd), 1, b, keyStart, keyEnd, b, undoAt, start)
      const stored = StoredValue.before(this.#journal, b, undoAt, start)
      if (stored !== undefined) this.#stored.set(keys.find(b, keyStart, keyEnd), stored)
      scanner.left -= RECORDS_PER_KEY + (start - undoAt) / BYTES_PER_RECORD
      while (this.bytes > maxBytes && keys.count > 1) this.#shrink()
      return true
    })
    return this.#position >= end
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
