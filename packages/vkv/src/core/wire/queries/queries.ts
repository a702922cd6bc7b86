// The encoding of vKV queries, which `read` answers on any replica (PROTOCOL 4, 9).
//
//   get, mergeable:    u8 kind · u16 n · key
//   entry:             u8 kind · u8 content (0: value, 1: none, 2: session) · u16 n · key
//   getMany, entries:  u8 kind · u16 n · n × guard · u16 n · n × (u16 n · key)
//   range:             u8 kind · u8 table · u8 flags · u32 limit · u16 n · start · u16 n · end        keys in byte order
//   count:             u8 kind · u8 table · u8 flags · u16 n · start · u16 n · end
import { EMPTY_BYTES, MAX_KEY_BYTES, readU32, messageWriter } from '@coppice/protocol'
import { compareBytes } from '../../table/compare-bytes.ts'
import { keyEnd, readU16, writeGuard, writeKey, writeU16, type Guard } from '../operation-parts.ts'
import { ONLY_COUNTING, QUERY_QUOTAS } from '../quotas.ts'
import { wholeNumber } from '../whole-number.ts'
import { QUERY_WAITERS } from './waiters.ts'

export const QUERY_GET = 1
/** The first byte of a query for several keys. */
export const QUERY_GET_MANY = 2
export const QUERY_RANGE = 3
export const QUERY_COUNT = 4
/** A get that also returns the value's mergeable type. */
export const QUERY_MERGEABLE = 5
/** The changes of a mergeable value since a version (merges/read-changes.ts). */
export const QUERY_MERGEABLE_SINCE = 40
/** The number of bytes before the key in a QUERY_MERGEABLE_SINCE query, including the key's length field. */
export const SINCE_HEAD_BYTES = 16
/** A get that also returns the key's remaining TTL. Kinds 6 to 10 are in past-queries.ts. */
export const QUERY_ENTRY = 11
/** Makes an entry query return the key's session in place of its value (native/key-session.ts). */
export const ENTRY_SESSION = 2
/** A getMany that also returns the remaining TTLs. */
export const QUERY_ENTRIES = 12

/** The table that a range scans: keys. */
export const TABLE_KEYS = 0
/** The table that a range scans: locks. */
export const TABLE_LOCKS = 1
/** The table that a range scans: sessions. */
export const TABLE_SESSIONS = 2

export const RANGE_KEYS_ONLY = 1
/** Scan in descending order. */
export const RANGE_REVERSE = 2
/** The lower bound is exclusive. */
export const RANGE_BEHIND_START = 4
/** Include each key's remaining TTL. Valid only for the table of keys, and not for historical ranges. */
export const RANGE_TTL = 8
/** With RANGE_KEYS_ONLY, each value's size takes its place, as a u32. */
export const RANGE_SIZES = 16
/** The flags that are valid for every range, including historical ones. */
export const KNOWN_RANGE_FLAGS = RANGE_KEYS_ONLY | RANGE_REVERSE | RANGE_BEHIND_START | RANGE_SIZES

/** Maximum number of keys, and of guards, in one getMany. */
export const MAX_MANY = 16_384
/** Maximum number of entries in one page of a range. */
export const MAX_RANGE_LIMIT = 16_384

/** The number of bytes before the key in a get. */
export const GET_HEAD_BYTES = 3

export function writeGetHead(b: Uint8Array, at: number, keyBytes: number): void {
  b[at] = QUERY_GET
  b[at + 1] = keyBytes
  b[at + 2] = keyBytes >>> 8
}

/** Encodes the query for one key. */
export function encodeGet(key: Uint8Array): Uint8Array {
  const query = new Uint8Array(GET_HEAD_BYTES + key.length)
  writeGetHead(query, 0, key.length)
  query.set(key, GET_HEAD_BYTES)
  return query
}

/** Encodes the query for one key and its remaining TTL. With `keyOnly`, the value is omitted. */
export function encodeEntry(key: Uint8Array, keyOnly = false): Uint8Array {
  const w = messageWriter(4 + key.length)
  w.u8(QUERY_ENTRY)
  w.u8(keyOnly ? 1 : 0)
  writeKey(w, key)
  return w.view()
}

/** Encodes the query for one key's remaining TTL and session. */
export function encodeEntrySession(key: Uint8Array): Uint8Array {
  const query = encodeEntry(key)
  query[1] = ENTRY_SESSION
  return query
}

/** Encodes the query for one key and its mergeable type. */
export function encodeGetMergeable(key: Uint8Array): Uint8Array {
  const query = encodeGet(key)
  query[0] = QUERY_MERGEABLE
  return query
}

/**
 * Encodes a read of several keys at one index. With guards, the reply also proves that the locks were held with these
 * fencing tokens at that index.
 */
export function encodeGetMany(keys: readonly Uint8Array[], guards: readonly Guard[] = []): Uint8Array {
  const w = messageWriter(64 * (1 + keys.length + guards.length))
  w.u8(QUERY_GET_MANY)
  writeU16(w, guards.length)
  for (const guard of guards) writeGuard(w, guard)
  writeU16(w, keys.length)
  for (const key of keys) writeKey(w, key)
  return w.view()
}

/** Encodes the query for several keys and their remaining TTLs. */
export function encodeEntries(keys: readonly Uint8Array[]): Uint8Array {
  const query = encodeGetMany(keys)
  query[0] = QUERY_ENTRIES
  return query
}

/** The keys between two bounds. All bounds that are given must hold. */
export interface KeySpan {
  /** Only keys that begin with this. */
  readonly prefix?: Uint8Array | undefined
  /** Only keys from this one on. */
  readonly start?: Uint8Array | undefined
  /** Only keys after this one. */
  readonly after?: Uint8Array | undefined
  /** Only keys before this one. */
  readonly end?: Uint8Array | undefined
  /** Only keys up to and including this one. */
  readonly through?: Uint8Array | undefined
}
/** One page of a scan. */
export interface RangeQuery extends KeySpan {
  readonly table: typeof TABLE_KEYS | typeof TABLE_LOCKS | typeof TABLE_SESSIONS
  readonly limit: number
  readonly keysOnly?: boolean | undefined
  /** With `keysOnly`, returns the size of each value. */
  readonly sizes?: boolean | undefined
  /** Return the keys in descending order. */
  readonly reverse?: boolean | undefined
  /** Include each key's remaining TTL. */
  readonly ttls?: boolean | undefined
}

/** Encodes the query for one page of a scan. */
export function encodeRange(query: RangeQuery): Uint8Array {
  const bounds = boundsOf(query)
  const w = messageWriter(16 + bounds.start.length + bounds.end.length)
  w.u8(QUERY_RANGE)
  w.u8(query.table)
  w.u8(
    (query.keysOnly === true ? RANGE_KEYS_ONLY : 0) |
      (query.reverse === true ? RANGE_REVERSE : 0) |
      (query.sizes === true ? RANGE_SIZES : 0) |
      (query.ttls === true ? RANGE_TTL : 0) |
      (bounds.behindStart ? RANGE_BEHIND_START : 0),
  )
  w.u32(Math.min(query.limit, MAX_RANGE_LIMIT))
  writeKey(w, bounds.start)
  writeKey(w, bounds.end)
  return w.view()
}

/** Encodes the query for the number of keys. */
export function encodeCount(table: RangeQuery['table'], span: KeySpan): Uint8Array {
  const bounds = boundsOf(span)
  const w = messageWriter(16 + bounds.start.length + bounds.end.length)
  w.u8(QUERY_COUNT)
  w.u8(table)
  w.u8(bounds.behindStart ? RANGE_BEHIND_START : 0)
  writeKey(w, bounds.start)
  writeKey(w, bounds.end)
  return w.view()
}

/** A `KeySpan` reduced to the two bounds that a query encodes. */
export interface Bounds {
  readonly start: Uint8Array
  readonly behindStart: boolean
  /** The exclusive upper bound, or empty if there is none. */
  readonly end: Uint8Array
}

export function boundsOf({
  prefix = EMPTY_BYTES,
  start = EMPTY_BYTES,
  after = EMPTY_BYTES,
  end = EMPTY_BYTES,
  through,
}: KeySpan): Bounds {
  let from = prefix
  if (order(start, from) > 0) from = start
  const behindStart = after.length > 0 && order(after, from) >= 0
  if (behindStart) from = after
  const to = [keyBehindPrefix(prefix), end, through === undefined ? EMPTY_BYTES : keyBehind(through)]
  const [least = EMPTY_BYTES] = to.filter((each) => each.length > 0).toSorted(order)
  return { start: from, behindStart, end: least }
}

/** Returns the smallest key above this one, or an empty array if there is none. */
function keyBehind(key: Uint8Array): Uint8Array {
  // A key of the maximum length cannot be extended.
  if (key.length >= MAX_KEY_BYTES) return keyBehindPrefix(key)
  const behind = new Uint8Array(key.length + 1)
  behind.set(key)
  return behind
}

/** Returns the smallest key above all keys with this prefix, or an empty array if there is none. */
export function keyBehindPrefix(prefix: Uint8Array): Uint8Array {
  let n = prefix.length
  while (n > 0 && prefix[n - 1] === 255) n--
  if (n === 0) return EMPTY_BYTES
  // Copy explicitly: `slice` on a Buffer returns a view, so the increment would modify the prefix.
  const behind = new Uint8Array(prefix.subarray(0, n))
  behind[n - 1]!++
  return behind
}

function order(a: Uint8Array, b: Uint8Array): number {
  return compareBytes(a, 0, a.length, b, 0, b.length)
}

/** Returns why the query in [start, end) is invalid, or undefined if it is valid. */
export function queryProblem(b: Uint8Array, start: number, end: number): string | undefined {
  if (start >= end) return 'the query is empty'
  switch (b[start]) {
    case QUERY_GET:
    case QUERY_MERGEABLE: {
      const at = keyEnd(b, start + 1, end, 'get: key')
      return typeof at === 'string' ? at : trailing('get', at, end)
    }
    case QUERY_WAITERS: {
      const at = keyEnd(b, start + 1, end, 'waiters: lock name')
      if (typeof at === 'string') return at
      return trailing('waiters', wholeNumber(b, at, end) < 0 ? at : at + 8, end)
    }
    case QUERY_MERGEABLE_SINCE: {
      if (start + SINCE_HEAD_BYTES > end || b[start + 1]! > 3 || wholeNumber(b, start + 2, end) < 0)
        return 'the getMergeable query is truncated, or has unknown flags or an invalid version'
      const at = keyEnd(b, start + SINCE_HEAD_BYTES - 2, end, 'getMergeable: key')
      return typeof at === 'string' ? at : trailing('getMergeable', at, end)
    }
    case QUERY_ENTRY: {
      if (start + 2 > end || b[start + 1]! > ENTRY_SESSION)
        return 'the query for an entry is truncated, or has unknown flags'
      const at = keyEnd(b, start + 2, end, 'entry: key')
      return typeof at === 'string' ? at : trailing('entry', at, end)
    }
    case QUERY_GET_MANY:
    case QUERY_ENTRIES:
      return manyProblem(b, start + 1, end)
    case QUERY_RANGE:
      return rangeProblem(b, start, end)
    case QUERY_COUNT:
      return countProblem(b, start, end)
    case QUERY_QUOTAS:
      return trailing('quotas', start + 1 < end && b[start + 1] === ONLY_COUNTING ? start + 2 : start + 1, end)
    default:
      return `unknown query ${b[start]}`
  }
}

function manyProblem(b: Uint8Array, start: number, end: number): string | undefined {
  let at = start
  for (const [what, fixed] of [['guards', 8] as const, ['keys', 0] as const]) {
    if (at + 2 > end) return 'the getMany query is truncated'
    const count = readU16(b, at)
    if (count > MAX_MANY) return `getMany has ${count} ${what}, above the limit of ${MAX_MANY}`
    at += 2
    for (let i = 0; i < count; i++) {
      const next = keyEnd(b, at, end, fixed === 0 ? 'getMany: key' : 'getMany: lock name')
      if (typeof next === 'string') return next
      at = next + fixed
      if (at > end) return 'getMany: the fencing token is truncated'
      if (fixed !== 0 && readU32(b, at - 4) > 0x1f_ffff) return 'getMany: the fencing token is above 2^53'
    }
  }
  return trailing('getMany', at, end)
}

function rangeProblem(b: Uint8Array, start: number, end: number): string | undefined {
  if (start + 7 > end) return 'the range query is truncated'
  if (b[start + 1]! > TABLE_SESSIONS) return `the range query refers to the unknown table ${b[start + 1]}`
  const known = b[start + 1] === TABLE_KEYS ? KNOWN_RANGE_FLAGS | RANGE_TTL : KNOWN_RANGE_FLAGS
  if ((b[start + 2]! & ~known) !== 0) return `the range query has unknown flags ${b[start + 2]}`
  const limit = readU32(b, start + 3)
  if (limit === 0 || limit > MAX_RANGE_LIMIT) return `range: limit ${limit} is not between 1 and ${MAX_RANGE_LIMIT}`
  return boundsProblem('range', b, start + 7, end)
}

function countProblem(b: Uint8Array, start: number, end: number): string | undefined {
  if (start + 3 > end) return 'the count query is truncated'
  if (b[start + 1]! > TABLE_SESSIONS) return `the count query refers to the unknown table ${b[start + 1]}`
  if ((b[start + 2]! & ~RANGE_BEHIND_START) !== 0) return `the count query has unknown flags ${b[start + 2]}`
  return boundsProblem('count', b, start + 3, end)
}

export function boundsProblem(query: string, b: Uint8Array, start: number, end: number): string | undefined {
  const startEnd = boundEnd(b, start, end, `${query}: start`)
  if (typeof startEnd === 'string') return startEnd
  const at = boundEnd(b, startEnd, end, `${query}: end`)
  return typeof at === 'string' ? at : trailing(query, at, end)
}

/** Returns the end of the length-prefixed bound at `at`, or a message if it is invalid. A bound may be empty. */
export function boundEnd(b: Uint8Array, at: number, end: number, what: string): number | string {
  return keyEnd(b, at, end, what, true)
}

function trailing(what: string, at: number, end: number): string | undefined {
  return at === end ? undefined : `${what}: ${end - at} unexpected trailing bytes`
}
