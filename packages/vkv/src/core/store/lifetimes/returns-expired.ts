// Checks whether a query would return a key that is due to expire but has not been deleted yet (PROTOCOL 6). Such a
// read is deferred. The check runs only while a tick (the log entry that deletes expired keys) is overdue.
import { MAX_SESSION_KEYS, type Millis } from '@coppice/protocol'
import { compareBytes } from '../../table/compare-bytes.ts'
import { EXPIRY_KEY, EXPIRY_SESSION, readOrdered, type ExpiryIndex } from '../../table/expiry-index.ts'
import { readU16 } from '../../wire/operation-parts.ts'
import {
  QUERY_COUNT,
  QUERY_ENTRIES,
  QUERY_ENTRY,
  QUERY_GET,
  QUERY_GET_MANY,
  QUERY_MERGEABLE,
  QUERY_MERGEABLE_SINCE,
  SINCE_HEAD_BYTES,
  QUERY_RANGE,
  TABLE_KEYS,
} from '../../wire/queries/queries.ts'
import type { Lifetimes } from './lifetimes.ts'
import { BOUND_KEY, type SessionTable } from './session-table.ts'

/**
 * The maximum number of overdue expirations that are checked for a range read. If there are more, the read is deferred
 * without checking the rest, because a long check would delay a failover.
 */
const MAX_LOOKS = 1_000

interface Ending {
  readonly expiries: ExpiryIndex
  readonly lifetimes: Lifetimes
  readonly sessions: SessionTable
}

/** The query in [start, end) must have been validated. */
export function returnsExpired(store: Ending, b: Uint8Array, start: number, end: number, now: Millis): boolean {
  switch (b[start]) {
    case QUERY_GET:
    case QUERY_MERGEABLE:
      return store.lifetimes.isOver(b, start + 3, end, now)
    case QUERY_MERGEABLE_SINCE:
      return store.lifetimes.isOver(b, start + SINCE_HEAD_BYTES, end, now)
    case QUERY_ENTRY:
      return store.lifetimes.isOver(b, start + 4, end, now)
    case QUERY_GET_MANY:
    case QUERY_ENTRIES:
      return amongKeys(store, b, start + 1, end, now)
    case QUERY_RANGE:
      return b[start + 1] === TABLE_KEYS && withinBounds(store, b, start + 7, now)
    case QUERY_COUNT:
      return b[start + 1] === TABLE_KEYS && withinBounds(store, b, start + 3, now)
    default:
      return false
  }
}

function amongKeys({ lifetimes }: Ending, b: Uint8Array, guardsAt: number, end: number, now: Millis): boolean {
  let at = guardsAt + 2
  for (let guards = readU16(b, guardsAt); guards > 0; guards--) at += 2 + readU16(b, at) + 8
  for (at += 2; at < end; at += 2 + readU16(b, at))
    if (lifetimes.isOver(b, at + 2, at + 2 + readU16(b, at), now)) return true
  return false
}

/**
 * Returns whether a key within the range's bounds is due to expire. It scans the overdue items, which are few, instead
 * of the range, which may be the whole store.
 */
function withinBounds({ expiries, sessions }: Ending, b: Uint8Array, boundsAt: number, now: Millis): boolean {
  const fromEnd = boundsAt + 2 + readU16(b, boundsAt)
  const toAt = fromEnd + 2
  const toEnd = toAt + readU16(b, fromEnd)
  const isWithin = (key: Uint8Array, start: number): boolean =>
    compareBytes(key, start, key.length, b, boundsAt + 2, fromEnd) >= 0 &&
    (toEnd === toAt || compareBytes(key, start, key.length, b, toAt, toEnd) < 0)
  let looks = 0
  return expiries.someDue(now, (kind, name) => {
    if (++looks > MAX_LOOKS) return true
    if (kind !== EXPIRY_SESSION) return kind === EXPIRY_KEY && isWithin(name, 0)
    let keys = 0
    for (const each of sessions.boundTo(readOrdered(name, 0)))
      if (++keys > MAX_SESSION_KEYS + 1 || (each[0] === BOUND_KEY && isWithin(each, 1))) return true
    looks += keys
    return false
  })
}
