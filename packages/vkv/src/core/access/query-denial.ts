// Authorizes queries and watches (PROTOCOL 10). The token must cover every key and lock in the request, and the whole
// of any range. The `read` scope is enough to inspect locks and sessions, because observing a leader should not require
// the right to become the leader.
import type { Allowed, NotAllowed, UserRanges } from '@coppice/replica'
import { ID_BYTES } from '../table/expiry-index.ts'
import { STREAM_CACHES, STREAM_KEYS, STREAM_LOCKS, STREAM_QUEUES, STREAM_SESSIONS } from '../wire/changes.ts'
import { decodeEventFilter } from '../wire/etcd/events.ts'
import { spanOf } from '../wire/etcd/model.ts'
import { readU16 } from '../wire/operation-parts.ts'
import {
  QUERY_CHANGED,
  QUERY_GET_AT,
  QUERY_INDEX_AGO,
  QUERY_RANGE_AT,
  QUERY_VERSIONS,
} from '../wire/queries/past-queries.ts'
import {
  keyBehindPrefix,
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
  TABLE_SESSIONS,
} from '../wire/queries/queries.ts'
import { QUERY_WAITERS, waitersNameEnd } from '../wire/queries/waiters.ts'
import { QUERY_DEAD_JOBS, QUERY_JOB, QUERY_JOBS, QUERY_PAYLOAD } from '../wire/queues/queue-queries.ts'
import { QUERY_QUEUES, QUERY_SUMMARIES } from '../wire/queues/queue-queries.ts'
import { QUERY_QUOTAS } from '../wire/quotas.ts'
import { nameDenial, namesDenial, roleDenial, scopeDenial, unbound, unknown } from './denials.ts'
import { guardsDenial } from './operation-denial.ts'

/** Returns why the token may not run the valid query in [start, end), or undefined if it may. */
export function queryDenial(b: Uint8Array, start: number, end: number, allowed: Allowed): NotAllowed | undefined {
  if (allowed.ranges !== undefined) return userDenial(b, start, end, allowed.ranges)
  switch (b[start]) {
    case QUERY_GET:
    case QUERY_MERGEABLE:
      return scopeDenial(allowed, 'get', 'read') ?? nameDenial(allowed, 'get', b, start + 3, end)
    case QUERY_MERGEABLE_SINCE:
      return scopeDenial(allowed, 'get', 'read') ?? nameDenial(allowed, 'get', b, start + SINCE_HEAD_BYTES, end)
    case QUERY_ENTRY:
      return scopeDenial(allowed, 'get', 'read') ?? nameDenial(allowed, 'get', b, start + 4, end)
    case QUERY_GET_MANY:
    case QUERY_ENTRIES:
      return scopeDenial(allowed, 'get', 'read') ?? manyDenial(b, start + 1, allowed)
    case QUERY_RANGE:
      return spanDenial('a range', b, b[start + 1]!, start + 7, allowed)
    case QUERY_COUNT:
      return spanDenial('a count', b, b[start + 1]!, start + 3, allowed)
    case QUERY_GET_AT:
    case QUERY_VERSIONS:
      return scopeDenial(allowed, 'get', 'read') ?? nameDenial(allowed, 'get', b, start + 11, end)
    case QUERY_RANGE_AT:
    case QUERY_CHANGED:
      return spanDenial('a range', b, TABLE_KEYS, start + 14, allowed)
    case QUERY_INDEX_AGO:
      return scopeDenial(allowed, 'reading the history', 'read')
    case QUERY_WAITERS:
      return (
        scopeDenial(allowed, 'the list of waiters', 'read', 'lock') ??
        nameDenial(allowed, 'lock', b, start + 3, waitersNameEnd(b, start))
      )
    case QUERY_PAYLOAD:
    case QUERY_JOB:
      return queueDenial(allowed, b, start + 3, b.indexOf(0, start + 3))
    case QUERY_SUMMARIES:
    case QUERY_QUEUES:
    case QUERY_JOBS:
    case QUERY_DEAD_JOBS:
      return queueDenial(allowed, b, start + 3, start + 3 + readU16(b, start + 1))
    case QUERY_QUOTAS:
      return scopeDenial(allowed, 'the list of quotas', 'read', 'admin')
    default:
      return unknown(`query ${b[start]}`)
  }
}

/** Besides the requests of the etcd API, a user may make the queries of the dashboard's key browser. */
function userDenial(b: Uint8Array, start: number, end: number, ranges: UserRanges): NotAllowed | undefined {
  if (b[start] === QUERY_QUOTAS) return undefined
  if (b[start] === QUERY_ENTRY || b[start] === QUERY_VERSIONS) {
    const key = b.subarray(start + (b[start] === QUERY_ENTRY ? 4 : 11), end)
    return roleDenial(ranges, 'get', { start: key, end: key, single: true }, 'read')
  }
  if (b[start] !== QUERY_RANGE || b[start + 1] !== TABLE_KEYS)
    return { why: 'scope', message: 'this request needs the role root, or a token with the scope read' }
  const fromEnd = start + 9 + readU16(b, start + 7)
  // The smallest key is a zero byte, at which etcd's permission for all keys begins.
  const from = fromEnd === start + 9 ? Uint8Array.of(0) : b.subarray(start + 9, fromEnd)
  const to = b.subarray(fromEnd + 2, fromEnd + 2 + readU16(b, fromEnd))
  return roleDenial(ranges, 'a range', { start: from, end: to, single: false }, 'read')
}

function queueDenial(allowed: Allowed, b: Uint8Array, start: number, end: number): NotAllowed | undefined {
  return scopeDenial(allowed, 'reading a queue', 'read') ?? nameDenial(allowed, 'reading queue', b, start, end)
}

function manyDenial(b: Uint8Array, start: number, allowed: Allowed): NotAllowed | undefined {
  const guards = readU16(b, start)
  const denial = guardsDenial(allowed, b, start + 2, guards)
  if (denial !== undefined) return denial
  let at = start + 2
  for (let i = 0; i < guards; i++) at += 10 + readU16(b, at)
  const keys = readU16(b, at)
  at += 2
  for (let i = 0; i < keys; i++) {
    const end = at + 2 + readU16(b, at)
    const ofKey = nameDenial(allowed, 'get', b, at + 2, end)
    if (ofKey !== undefined) return ofKey
    at = end
  }
  return undefined
}

/** Authorizes a read of all names between the two bounds encoded at `at`. */
function spanDenial(what: string, b: Uint8Array, table: number, at: number, allowed: Allowed): NotAllowed | undefined {
  const denial = table === TABLE_KEYS ? scopeDenial(allowed, what, 'read') : scopeDenial(allowed, what, 'read', 'lock')
  if (denial !== undefined) return denial
  return table === TABLE_SESSIONS ? unbound(allowed, 'the list of sessions') : namesDenial(what, b, at, allowed)
}

/** Returns why the token may not watch these changes, or undefined if it may. */
export function watchDenial(
  stream: number,
  exact: boolean,
  topic: Uint8Array,
  allowed: Allowed,
  view?: Uint8Array,
): NotAllowed | undefined {
  if (stream === STREAM_KEYS && allowed.ranges !== undefined) {
    // A view delivers only the keys of its range, which may be fewer than those with the topic as their prefix.
    const filter = view && decodeEventFilter(view)
    const span = filter ? spanOf(filter) : { start: topic, end: keyBehindPrefix(topic), single: exact }
    return roleDenial(allowed.ranges, 'a watch', span, 'read')
  }
  switch (stream) {
    case STREAM_KEYS:
      return scopeDenial(allowed, 'a watch', 'read') ?? nameDenial(allowed, 'watch', topic, 0, topic.length)
    case STREAM_LOCKS: {
      const denial = scopeDenial(allowed, 'observing a lock', 'read', 'lock')
      if (denial !== undefined) return denial
      // The topic consists of the name's length, the name and the owner, in that order.
      if (topic.length < 2) return unbound(allowed, 'observing all locks')
      return nameDenial(allowed, 'observing lock', topic, 2, Math.min(topic.length, 2 + readU16(topic, 0)))
    }
    case STREAM_QUEUES:
      // A topic without a whole length covers all queues, as the empty name does.
      return queueDenial(allowed, topic, 2, topic.length < 2 ? 2 : Math.min(topic.length, 2 + readU16(topic, 0)))
    case STREAM_SESSIONS:
    case STREAM_CACHES: {
      const ofOne = exact && topic.length === ID_BYTES
      const denial =
        stream === STREAM_CACHES
          ? scopeDenial(allowed, 'a cache', 'read')
          : scopeDenial(allowed, 'watching sessions', 'read', 'lock')
      return denial ?? (ofOne ? undefined : unbound(allowed, 'watching all sessions or caches'))
    }
    default:
      return unknown(`stream ${stream}`)
  }
}
