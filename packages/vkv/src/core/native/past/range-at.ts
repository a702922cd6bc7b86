// Writes one page of a range as it was after a given entry, or of the differences between then and now. Both walk the
// current keys together with the keys that a search of the journal has collected.
import type { Millis, Writer } from '@coppice/protocol'
import { ValueNotLoaded } from '@coppice/replica'
import { KeyState } from '../../store/history/key-state.ts'
import type { Bounds, RangeSearch } from '../../store/history/range-search.ts'
import type { KeyStore } from '../../store/key-store.ts'
import type { Table } from '../../table/table.ts'
import type { ParsedPastRange } from '../../wire/queries/past-queries.ts'
import { KEY_MERGEABLE, KEY_MISSING } from '../../wire/replies/past-replies.ts'
import { PageWriter, writeState } from './page.ts'

/** The maximum number of keys that one page leaves out, and of collected keys that it visits. */
const PASSED_PER_PAGE = 4_096
/** The maximum number of value bytes that one page of differences compares. */
const COMPARED_BYTES = 4 * 1024 * 1024

/**
 * Visits a key by its record in the store and in the search; one of them may be 0. `table` and `handle` name the key.
 * Returns false to end the page before this key.
 */
type VisitKey = (current: number, collected: number, table: Table, handle: number) => boolean

/** A range of a query, and the search that covers it. */
export interface PastRange {
  readonly query: ParsedPastRange
  readonly bounds: Bounds
  readonly search: RangeSearch
}

export function writeRangeAt(store: KeyStore, range: PastRange, now: Millis, out: Writer): void {
  const { query, search } = range
  const state = new KeyState()
  const page = new PageWriter(out, now, query.limit)
  let passed = 0
  walkBoth(store, range, page, (current, collected, table, handle) => {
    if (collected !== 0) search.read(collected, state)
    else if (store.keys.versionOf(current) <= search.at) readCurrent(store, current, state)
    else {
      page.pass(table, handle)
      return ++passed < PASSED_PER_PAGE
    }
    // Before vkv/14 the history lacks rules, so a key that has changed since gets the one that it has now.
    if (collected !== 0 && query.rules && !store.history.keepsRules && state.kind === KEY_MERGEABLE)
      state.rule = readCurrent(store, current, new KeyState()).rule
    if (!page.hasSpace(query.keysOnly ? 0 : state.valueLength)) return false
    page.begin(table, handle)
    writeState(state, store.sessions.has(state.session), !query.keysOnly, out, query)
    return true
  })
}

export function writeChanged(store: KeyStore, range: PastRange, now: Millis, out: Writer): void {
  const { keys, sessions } = store
  const { query, search } = range
  const was = new KeyState()
  const is = new KeyState()
  const page = new PageWriter(out, now, query.limit)
  let passed = 0
  let compared = 0
  walkBoth(store, range, page, (current, collected, table, handle) => {
    if (passed++ === PASSED_PER_PAGE || compared > COMPARED_BYTES) return false
    let differs = collected !== 0 || keys.versionOf(current) > search.at
    if (differs) {
      if (collected === 0) was.clear(KEY_MISSING)
      else search.read(collected, was)
      compared += was.valueLength
      try {
        differs = !was.equals(readCurrent(store, current, is))
      } catch (error) {
        // The next page begins with this key, and waits for its values.
        if (error instanceof ValueNotLoaded && passed > 1) return false
        throw error
      }
    }
    if (!differs) {
      page.pass(table, handle)
      return true
    }
    if (!page.hasSpace(was.valueLength + (query.keysOnly ? 0 : is.valueLength))) return false
    page.begin(table, handle)
    writeState(was, sessions.has(was.session), true, out, { rules: query.rules })
    writeState(is, sessions.has(is.session), !query.keysOnly, out, { rules: query.rules })
    return true
  })
}

function readCurrent(store: KeyStore, handle: number, into: KeyState): KeyState {
  const { keys } = store
  return handle === 0
    ? into.present(store, 0, into.bytes, 0, 0)
    : into.present(store, handle, keys.pageOf(handle), keys.keyOffset(handle), keys.valueOffset(handle))
}

/**
 * Visits the keys of both tables in the query's direction, as far as the search's window reaches, and ends the page.
 */
function walkBoth(
  { keys, searches }: KeyStore,
  { query, bounds, search }: PastRange,
  page: PageWriter,
  visit: VisitKey,
): void {
  const { reverse } = query
  const { window } = search
  const collected: number[] = []
  const reached = reverse ? { start: window.start, end: bounds.end } : { start: bounds.start, end: window.end }
  walk(search.keys, reached, reverse, (handle) => collected.push(handle) < PASSED_PER_PAGE)
  // Beyond the last of these keys, it is unknown which keys have changed.
  const isCut = collected.length === PASSED_PER_PAGE || window !== search.bounds
  let next = 0
  let goesOn = true
  const visitCollected = (current: number): boolean => visit(current, collected[next]!, search.keys, collected[next++]!)
  walk(keys, reached, reverse, (handle) => {
    while (goesOn && next < collected.length) {
      const other = collected[next]!
      const bytes = search.keys.pageOf(other)
      const order = keys.compareKey(handle, bytes, search.keys.keyOffset(other), search.keys.valueOffset(other))
      if (reverse ? order > 0 : order < 0) break
      goesOn = visitCollected(order === 0 ? handle : 0)
      if (order === 0) return goesOn
    }
    if (!goesOn || (isCut && next === collected.length)) return false
    return (goesOn = visit(handle, 0, keys, handle))
  })
  while (goesOn && next < collected.length) goesOn = visitCollected(0)
  if (isCut || !goesOn) page.cutHere()
  if (page.end()) searches.end(search)
}

function walk(table: Table, { start, end }: Bounds, reverse: boolean, visit: (handle: number) => boolean): void {
  if (reverse) table.scanBack(end, 0, end.length, (handle) => table.compareKey(handle, start) >= 0 && visit(handle))
  else {
    table.scan(start, 0, start.length, false, (handle) => {
      return (end.length === 0 || table.compareKey(handle, end) < 0) && visit(handle)
    })
  }
}
