// Encoders for lock operations. Their layouts and their parser are in operations.ts.
import { Writer, type Index } from '@coppice/protocol'
import { writeKey } from './operation-parts.js'
import { OP_ACQUIRE, OP_RELEASE, OP_RENEW } from './operations.js'

/**
 * Encodes an acquire. `owner` is 1–64 bytes that identify this one hold, which distinguishes a retry from another
 * caller's attempt. If the lock is busy, the owner queues until `session` ends; with session 0 it does not queue.
 * `value` is published to observers of the lock.
 */
export function encodeAcquire(
  lock: Uint8Array,
  owner: Uint8Array,
  ttlMs: number,
  session: Index,
  value?: Uint8Array,
): Uint8Array {
  const w = lockOperation(OP_ACQUIRE, lock, owner)
  w.u53(session)
  w.u32(ttlMs)
  writeValue(w, value)
  return w.view()
}

/**
 * Encodes a renewal, which confirms a grant or extends a hold. A `ttlMs` of 0 ends the hold as if it had expired, so
 * the next holder learns that it was not released. `value`, if given, replaces the holder's published value.
 */
export function encodeRenew(
  lock: Uint8Array,
  owner: Uint8Array,
  fence: Index,
  ttlMs: number,
  value?: Uint8Array,
): Uint8Array {
  const w = lockOperation(OP_RENEW, lock, owner)
  w.u53(fence)
  w.u32(ttlMs)
  writeValue(w, value)
  return w.view()
}

/**
 * Encodes a release of the lock, or of the queue place that this owner has with `session` (0 if it has none). An owner
 * that does not know whether it got the lock passes `fence` 0. In that case a lock whose previous hold had expired
 * stays marked as expired, because this owner has not checked the previous holder's unfinished work.
 */
export function encodeRelease(lock: Uint8Array, owner: Uint8Array, fence: Index, session: Index = 0): Uint8Array {
  const w = lockOperation(OP_RELEASE, lock, owner)
  w.u53(fence)
  w.u53(session)
  return w.view()
}

/** A fencing token that no hold ever has. */
const NO_FENCE = Number.MAX_SAFE_INTEGER

/** Encodes the operation that gives up the owner's queue place, but never releases a hold. */
export function encodeLeave(lock: Uint8Array, owner: Uint8Array, session: Index): Uint8Array {
  return encodeRelease(lock, owner, NO_FENCE, session)
}

function lockOperation(kind: number, lock: Uint8Array, owner: Uint8Array): Writer {
  const w = new Writer(32 + lock.length + owner.length)
  w.u8(kind)
  writeKey(w, lock)
  w.u8(owner.length)
  w.raw(owner)
  return w
}

function writeValue(w: Writer, value: Uint8Array | undefined): void {
  w.u8(value === undefined ? 0 : 1)
  if (value !== undefined) w.raw(value)
}
