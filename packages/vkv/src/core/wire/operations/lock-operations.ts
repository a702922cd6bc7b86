// Encoders for lock operations. Their layouts and their parser are in operations.ts.
import { messageWriter, type Writer, type Index } from '@coppice/protocol'
import { writeKey } from '../operation-parts.ts'
import { OP_ACQUIRE, OP_RELEASE, OP_RENEW, type OP_ACQUIRE_PERMIT } from './operations.ts'

/**
 * An owner id that begins with these bytes asks for a plain lock: its holder gives it up at its own deadline, so trouble
 * need not postpone its expiry (rule G2). Before vkv/11, the store treats such an id like any other.
 */
export const PLAIN_OWNER_PREFIX = Uint8Array.of(0xff, 0x70, 0x6c, 0x6e)

/**
 * Encodes the operation that acquires a lock. `owner` is an ID of 1–64 bytes for this one acquisition, by which the
 * store distinguishes a retry from another caller's attempt. If the lock is busy, the owner waits in the queue for as
 * long as `session` lasts. With session 0 the owner does not wait. `value` is published to observers of the lock.
 */
export function encodeAcquire(
  lock: Uint8Array,
  owner: Uint8Array,
  ttlMs: number,
  session: Index,
  value?: Uint8Array,
  kind: typeof OP_ACQUIRE | typeof OP_ACQUIRE_PERMIT = OP_ACQUIRE,
): Uint8Array {
  const w = lockOperation(kind, lock, owner, value)
  w.u53(session)
  w.u32(ttlMs)
  writeValue(w, value)
  return w.view()
}

/**
 * Encodes the renewal of a lock. A renewal either confirms that a waiter accepts the lock, or extends the lock's ttl. A
 * `ttlMs` of 0 gives the lock up as if it had expired, so the next holder learns that the lock was not released.
 * `value`, if given, replaces the holder's published value.
 */
export function encodeRenew(
  lock: Uint8Array,
  owner: Uint8Array,
  fence: Index,
  ttlMs: number,
  value?: Uint8Array,
): Uint8Array {
  const w = lockOperation(OP_RENEW, lock, owner, value)
  w.u53(fence)
  w.u32(ttlMs)
  writeValue(w, value)
  return w.view()
}

/**
 * Encodes the operation that releases a lock, or that removes the owner from the lock's queue. `session` is the session
 * under which the owner waits, or 0. An owner that does not know whether it got the lock passes `fence` 0. If the
 * previous holder let the lock expire, the lock then stays marked as expired, because this owner has not checked that
 * holder's unfinished work.
 */
export function encodeRelease(lock: Uint8Array, owner: Uint8Array, fence: Index, session: Index = 0): Uint8Array {
  const w = lockOperation(OP_RELEASE, lock, owner)
  w.u53(fence)
  w.u53(session)
  return w.view()
}

/** A fencing token that no hold ever has. */
const NO_FENCE = Number.MAX_SAFE_INTEGER

/** Encodes the operation that removes the owner from the lock's queue. The operation never releases the lock itself. */
export function encodeLeave(lock: Uint8Array, owner: Uint8Array, session: Index): Uint8Array {
  return encodeRelease(lock, owner, NO_FENCE, session)
}

function lockOperation(kind: number, lock: Uint8Array, owner: Uint8Array, value?: Uint8Array): Writer {
  const w = messageWriter(20 + lock.length + owner.length + (value?.length ?? 0))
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
