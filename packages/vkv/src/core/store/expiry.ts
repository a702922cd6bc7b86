// Expires everything that is due (PROTOCOL 6): keys with a TTL, sessions with everything bound to them, idempotency
// keys and held locks. Expiry happens in a log entry, so every replica expires a key at the same index, and watchers
// are notified.
import type { Index, Millis } from '@coppice/protocol'
import type { ChangeSink, Job } from '@coppice/replica'
import {
  EXPIRY_HOLDER,
  EXPIRY_KEY,
  EXPIRY_LOCK,
  EXPIRY_MARK,
  EXPIRY_MIGRATION,
  EXPIRY_ONCE,
  EXPIRY_PLACES,
  EXPIRY_QUEUE,
  EXPIRY_SESSION,
  ID_BYTES,
  readOrdered,
  writeOrdered,
  type ExpiryIndex,
} from '../table/expiry-index.ts'
import { CHANGE_SESSION_END, END_CLOSED, END_EXPIRED, STREAM_SESSIONS } from '../wire/changes.ts'
import type { CacheLeases } from './cache-leases.ts'
import type { EtcdState } from './etcd-state.ts'
import type { IdempotencyTable } from './lifetimes/idempotency-table.ts'
import { BOUND_KEY, type SessionTable } from './lifetimes/session-table.ts'
import type { LockTable } from './locks/lock-table.ts'
import type { Dispatcher } from './queues/dispatcher.ts'
import type { Jobs } from './queues/jobs.ts'
import type { Workers } from './queues/workers.ts'

/**
 * Maximum number of expirations per tick. The last session that a tick expires can take the tick over this limit,
 * because all keys of a session expire together.
 */
export const ENDS_PER_TICK = 1_000

/**
 * From vkv/11 on, the watch events of a tick take at most this many bytes, unless they belong to one key or one session.
 * A revision is one message in etcd's API, and gRPC clients accept 4 MiB.
 */
export const BYTES_PER_TICK = 1024 * 1024
/** An upper bound on the size of an event without its keys and its previous value. */
const EVENT_BYTES = 80

export interface Endable {
  readonly expiries: ExpiryIndex
  readonly sessions: SessionTable
  readonly once: IdempotencyTable
  readonly caches: CacheLeases
  /** The caller must have passed the current entry to `locks.at` first. */
  readonly locks: LockTable
  readonly etcd: EtcdState
  readonly jobs: Jobs
  readonly dispatcher: Dispatcher
  readonly workers: Workers
  readonly elapsedMs: Millis
  /** Moves one batch of side keys (etcd metadata that earlier releases kept in ordinary keys) into `etcd`. */
  migrate(index: Index, changes: ChangeSink): void
  valueBytes(key: Uint8Array, start: number, end: number): number
  /** Deletes a key because its TTL has run out or its session has ended. Returns the size of its value. */
  expire(index: Index, key: Uint8Array, start: number, end: number, changes: ChangeSink): number
}

/**
 * Expires the items that are due at `now`, up to the limits of one tick. The rest stay due. Returns the number of
 * expirations if `maxBytes` has ended the tick, and otherwise 0.
 */
export function* endDue(state: Endable, index: Index, now: Millis, changes: ChangeSink, maxBytes: number): Job<number> {
  const events = { bytes: 0 }
  for (let ends = 0; ends < ENDS_PER_TICK;) {
    const { dueAt } = state.expiries
    const due = state.expiries.takeDue(index, now)
    if (due === undefined) break
    ends++
    // The first item with events always expires, so it is not measured in advance.
    const room = events.bytes === 0 ? Infinity : maxBytes - events.bytes
    switch (due.kind) {
      case EXPIRY_KEY:
        if (room < Infinity && eventBytes(due.nameEnd, state.valueBytes(due.name, 0, due.nameEnd)) > room) {
          state.expiries.add(index, dueAt, EXPIRY_KEY, due.name, 0, due.nameEnd)
          return ends - 1
        }
        events.bytes += eventBytes(due.nameEnd, state.expire(index, due.name, 0, due.nameEnd, changes))
        break
      case EXPIRY_SESSION: {
        const id = readOrdered(due.name, 0)
        if (state.sessions.postpone(index, now, id)) break
        if (room < Infinity && (yield* sessionBytes(state, id, room)) > room) return ends - 1
        ends += Math.max(0, yield* endSession(state, index, id, END_EXPIRED, changes, events))
        break
      }
      case EXPIRY_ONCE:
        state.once.remove(index, due.name, 0, due.nameEnd)
        break
      case EXPIRY_HOLDER:
        ends += state.caches.endHolder(index, now, readOrdered(due.name, 0), ENDS_PER_TICK)
        break
      case EXPIRY_MARK:
        state.caches.endMark(index, due.name, 0, due.nameEnd)
        break
      case EXPIRY_LOCK:
        state.locks.endDue(due.name.slice(0, due.nameEnd))
        break
      case EXPIRY_PLACES:
        ends += state.locks.sweep(readOrdered(due.name, 0))
        break
      case EXPIRY_QUEUE:
        state.jobs.at(index, now, changes)
        ends += state.dispatcher.dispatch(due.name.slice(0, due.nameEnd))
        break
      case EXPIRY_MIGRATION:
        state.migrate(index, changes)
        break
    }
    yield
  }
  return 0
}

const eventBytes = (keyBytes: number, valueBytes: number): number => EVENT_BYTES + 2 * keyBytes + valueBytes

/** The size of the events at the end of a session. Counting stops above `maxBytes`. */
function* sessionBytes(state: Endable, id: Index, maxBytes: number): Job<number> {
  let bytes = 0
  for (const name of state.sessions.boundTo(id)) {
    if (name[0] === BOUND_KEY) bytes += eventBytes(name.length - 1, state.valueBytes(name, 1, name.length))
    if (bytes > maxBytes) break
    yield
  }
  return bytes
}

/**
 * Ends a session, deletes its keys and takes its jobs. Returns the number of both, or -1 if the session does not exist. Later ticks
 * remove the session's entries from lock queues. The size of the keys' events is added to `events`.
 */
export function* endSession(
  state: Endable,
  index: Index,
  id: Index,
  why: number,
  changes: ChangeSink,
  events = { bytes: 0 },
): Job<number> {
  if (!state.sessions.has(id)) return -1
  let bound = 0
  for (const name of state.sessions.boundTo(id)) {
    if (name[0] === BOUND_KEY)
      events.bytes += eventBytes(name.length - 1, state.expire(index, name, 1, name.length, changes))
    bound++
    yield
  }
  state.sessions.remove(index, id)
  state.locks.endSession(index, id)
  state.jobs.at(index, state.elapsedMs, changes)
  bound += yield* state.workers.endSession(id, why === END_CLOSED)
  state.etcd.afterSessionEnd(index, id)
  const topic = new Uint8Array(ID_BYTES)
  writeOrdered(topic, 0, id)
  changes.change(STREAM_SESSIONS, CHANGE_SESSION_END, topic, 0, ID_BYTES, Uint8Array.of(why), 0, 1)
  return bound
}
