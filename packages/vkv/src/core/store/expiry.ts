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
  EXPIRY_SESSION,
  ID_BYTES,
  readOrdered,
  writeOrdered,
  type ExpiryIndex,
} from '../table/expiry-index.js'
import { CHANGE_SESSION_END, END_EXPIRED, STREAM_SESSIONS } from '../wire/changes.js'
import type { CacheLeases } from './cache-leases.js'
import type { EtcdState } from './etcd-state.js'
import type { IdempotencyTable } from './lifetimes/idempotency-table.js'
import { BOUND_KEY, type SessionTable } from './lifetimes/session-table.js'
import type { LockTable } from './locks/lock-table.js'

/**
 * Maximum number of expirations per tick. The last session that a tick expires can take the tick over this limit,
 * because all keys of a session expire together.
 */
export const ENDS_PER_TICK = 1_000

export interface Endable {
  readonly expiries: ExpiryIndex
  readonly sessions: SessionTable
  readonly once: IdempotencyTable
  readonly caches: CacheLeases
  /** The caller must have passed the current entry to `locks.at` first. */
  readonly locks: LockTable
  readonly etcd: EtcdState
  /** Moves one batch of side keys (etcd metadata that earlier releases kept in ordinary keys) into `etcd`. */
  migrate(index: Index, changes: ChangeSink): void
  /** Deletes a key because its TTL has run out or its session has ended. */
  expire(index: Index, key: Uint8Array, start: number, end: number, changes: ChangeSink): void
}

/** Expires the items that are due at `now`, up to the limit of one tick. The rest stay due. */
export function* endDue(state: Endable, index: Index, now: Millis, changes: ChangeSink): Job {
  for (let ends = 0; ends < ENDS_PER_TICK;) {
    const due = state.expiries.takeDue(index, now)
    if (due === undefined) return
    ends++
    switch (due.kind) {
      case EXPIRY_KEY:
        state.expire(index, due.name, 0, due.nameEnd, changes)
        break
      case EXPIRY_SESSION:
        if (state.sessions.postpone(index, now, readOrdered(due.name, 0))) break
        ends += Math.max(0, yield* endSession(state, index, readOrdered(due.name, 0), END_EXPIRED, changes))
        break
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
      case EXPIRY_MIGRATION:
        state.migrate(index, changes)
        break
    }
    yield
  }
}

/**
 * Ends a session and deletes its keys. Returns the number of keys, or -1 if the session does not exist. Later ticks
 * remove the session's entries from lock queues.
 */
export function* endSession(state: Endable, index: Index, id: Index, why: number, changes: ChangeSink): Job<number> {
  if (!state.sessions.has(id)) return -1
  let bound = 0
  for (const name of state.sessions.boundTo(id)) {
    if (name[0] === BOUND_KEY) state.expire(index, name, 1, name.length, changes)
    bound++
    yield
  }
  state.sessions.remove(index, id)
  state.locks.endSession(index, id)
  state.etcd.afterSessionEnd(index, id)
  const topic = new Uint8Array(ID_BYTES)
  writeOrdered(topic, 0, id)
  changes.change(STREAM_SESSIONS, CHANGE_SESSION_END, topic, 0, ID_BYTES, Uint8Array.of(why), 0, 1)
  return bound
}
