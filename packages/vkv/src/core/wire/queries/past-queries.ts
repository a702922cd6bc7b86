// The encoding of historical queries (PROTOCOL 9). The store "at" an entry is its state right after that entry.
//
//   getAt:     u8 kind · u53 at · u16 n · key
//   rangeAt:   u8 kind · u53 at · u8 flags · u32 limit · u16 n · start · u16 n · end        like a range in queries.ts
//   changed:   like rangeAt; returns the keys whose current state differs from their state at that entry
//   versions:  u8 kind · u53 before (0: include the newest) · u16 n · key
//   indexAgo:  u8 kind · u53 ms
import { readU32, Writer, type Index, type Millis } from '@coppice/protocol'
import { keyEnd, readU16, writeKey } from '../operation-parts.ts'
import {
  boundsOf,
  boundsProblem,
  KNOWN_RANGE_FLAGS,
  MAX_RANGE_LIMIT,
  RANGE_BEHIND_START,
  RANGE_KEYS_ONLY,
  RANGE_REVERSE,
  RANGE_SIZES,
  type KeySpan,
} from './queries.ts'
import { wholeNumber } from '../whole-number.ts'

export const QUERY_GET_AT = 6
export const QUERY_RANGE_AT = 7
export const QUERY_CHANGED = 8
export const QUERY_VERSIONS = 9
export const QUERY_INDEX_AGO = 10

/** A flag of a historical range: the states of mergeable keys include their rules. Servers of 0.11.0 refuse it. */
const RANGE_RULES = 32

/** Returns whether a query with this first byte is a historical query. */
export function isPastQuery(kind: number): boolean {
  return kind >= QUERY_GET_AT && kind <= QUERY_INDEX_AGO
}

/** A query for one page of the store right after entry `at`, or of the keys that have changed since. */
export interface PastRangeQuery extends KeySpan {
  readonly at: Index
  readonly limit: number
  /** Omits the values. A query for changed keys omits only the current values. */
  readonly keysOnly?: boolean | undefined
  /** With `keysOnly`, returns the size of each value of a range. */
  readonly sizes?: boolean | undefined
  readonly reverse?: boolean | undefined
  /** Returns the rules of mergeable keys. */
  readonly rules?: boolean | undefined
}

export function encodePastRange(kind: typeof QUERY_RANGE_AT | typeof QUERY_CHANGED, query: PastRangeQuery): Uint8Array {
  const { start, behindStart, end } = boundsOf(query)
  const w = new Writer(32 + start.length + end.length)
  w.u8(kind)
  w.u53(query.at)
  w.u8(
    (query.keysOnly === true ? RANGE_KEYS_ONLY : 0) |
      (query.sizes === true ? RANGE_SIZES : 0) |
      (query.reverse === true ? RANGE_REVERSE : 0) |
      (query.rules === true ? RANGE_RULES : 0) |
      (behindStart ? RANGE_BEHIND_START : 0),
  )
  w.u32(Math.min(query.limit, MAX_RANGE_LIMIT))
  writeKey(w, start)
  writeKey(w, end)
  return w.view()
}

/**
 * Encodes a historical query for one key. For QUERY_GET_AT, `index` is the log index at which to read. For
 * QUERY_VERSIONS, only versions below `index` are listed.
 */
export function encodePastOfKey(
  kind: typeof QUERY_GET_AT | typeof QUERY_VERSIONS,
  key: Uint8Array,
  index: Index,
): Uint8Array {
  const w = new Writer(16 + key.length)
  w.u8(kind)
  w.u53(index)
  writeKey(w, key)
  return w.view()
}

export function encodeIndexAgo(ms: Millis): Uint8Array {
  const w = new Writer(9)
  w.u8(QUERY_INDEX_AGO)
  w.u53(ms)
  return w.view()
}

/** Returns why the query in [start, end) is invalid, or undefined if it is valid. */
export function pastProblem(b: Uint8Array, start: number, end: number): string | undefined {
  const kind = b[start]!
  const what = ['getAt', 'rangeAt', 'changed', 'versions', 'indexAgo'][kind - QUERY_GET_AT]!
  const number = wholeNumber(b, start + 1, end)
  if (number < 0) return `${what}: ${kind === QUERY_INDEX_AGO ? 'the time' : 'the index'} is not valid`
  if (kind === QUERY_INDEX_AGO)
    return start + 9 === end ? undefined : `${what} has ${end - start - 9} unexpected trailing bytes`
  if (kind === QUERY_GET_AT || kind === QUERY_VERSIONS) {
    const at = keyEnd(b, start + 9, end, `${what}: key`)
    if (typeof at === 'string') return at
    return at === end ? undefined : `${what}: ${end - at} unexpected trailing bytes`
  }
  if (start + 14 > end) return `${what} is truncated`
  if ((b[start + 9]! & ~(KNOWN_RANGE_FLAGS | RANGE_RULES)) !== 0) return `${what} has unknown flags ${b[start + 9]}`
  const limit = readU32(b, start + 10)
  if (limit === 0 || limit > MAX_RANGE_LIMIT) return `${what}: limit ${limit} is not between 1 and ${MAX_RANGE_LIMIT}`
  return boundsProblem(what, b, start + 14, end)
}

/** A parsed, valid historical range query, with copies of its bounds. */
export class ParsedPastRange {
  readonly keysOnly: boolean
  readonly sizes: boolean
  readonly reverse: boolean
  readonly rules: boolean
  readonly behindStart: boolean
  readonly limit: number
  readonly start: Uint8Array
  /** The exclusive upper bound, or empty if there is none. */
  readonly end: Uint8Array

  constructor(b: Uint8Array, start: number) {
    const flags = b[start + 9]!
    this.keysOnly = (flags & RANGE_KEYS_ONLY) !== 0
    this.sizes = (flags & RANGE_SIZES) !== 0
    this.reverse = (flags & RANGE_REVERSE) !== 0
    this.rules = (flags & RANGE_RULES) !== 0
    this.behindStart = (flags & RANGE_BEHIND_START) !== 0
    this.limit = readU32(b, start + 10)
    const startEnd = start + 16 + readU16(b, start + 14)
    this.start = b.slice(start + 16, startEnd)
    this.end = b.slice(startEnd + 2, startEnd + 2 + readU16(b, startEnd))
  }
}
