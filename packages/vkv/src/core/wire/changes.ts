// The changes that vKV sends to watchers. The topic is the key, the lock's name or the session's ID. The version of a
// change is its index.
//
//   keys:      put: value · delete, expire: no payload
//   sessions:  the topic is the ID in eight bytes, big-endian; end: u8 reason
//   caches:    the topic is the holder's ID, encoded the same way; revoked: the key
//   locks:     the topic is u16 n · name · owner, so that a watch can cover one owner or a whole lock;
//              holder changes: u53 fence · u8 inherited · holder's value; queue changes: no payload
import { Reader, type Index, type Writer } from '@coppice/protocol'
import { ID_BYTES, writeOrdered } from '../table/expiry-index.ts'

/** The stream of key changes. The topic is the key. */
export const STREAM_KEYS = 0
/** The stream of lock changes. The topic begins with the lock's name. */
export const STREAM_LOCKS = 1
/** The stream of session changes. The topic is the session's ID. */
export const STREAM_SESSIONS = 2
/** The stream of cache changes. The topic is the holder's ID in eight bytes, big-endian. */
export const STREAM_CACHES = 3
/** The stream of the changes for the workers of queues (queues/work.ts). */
export const STREAM_QUEUES = 4

/** Key change: the key was written, and the payload is its value. */
export const CHANGE_PUT = 0
/** Key change: the key was deleted. */
export const CHANGE_DELETE = 1
/** Key change: the key was deleted because its TTL ran out or its session ended. */
export const CHANGE_EXPIRE = 2

/** Cache change: the lease on the key in the payload was revoked, because a writer is waiting for it. */
export const LEASE_REVOKED = 0

/** Session change: the session ended. */
export const CHANGE_SESSION_END = 0

/** The reason why a session ended: its TTL ran out. */
export const END_EXPIRED = 0
/** The session was closed by its client. */
export const END_CLOSED = 1
/** The session was revoked by an operator. */
export const END_REVOKED = 2

/** Returns the topic that the holder with this ID watches. */
export function topicOfHolder(id: Index): Uint8Array {
  const topic = new Uint8Array(ID_BYTES)
  writeOrdered(topic, 0, id)
  return topic
}

/** Lock change: the owner now holds the lock, or has published a new value. */
export const CHANGE_LOCK_HELD = 0
/** Lock change: the lock was granted to this waiter, which holds it once it confirms. */
export const CHANGE_LOCK_GRANTED = 1
/** Lock change: the lock is free. The owner in the topic is the previous holder. */
export const CHANGE_LOCK_FREE = 2
/** Lock change: the owner joined the end of the queue. */
export const CHANGE_LOCK_QUEUED = 3
/** Lock change: the owner left the queue without being granted the lock. */
export const CHANGE_LOCK_LEFT = 4

/** Encodes the topic for the changes of a lock that concern one owner. */
export function writeLockTopic(w: Writer, name: Uint8Array, owner: Uint8Array): void {
  w.u8(name.length)
  w.u8(name.length >>> 8)
  w.raw(name)
  w.raw(owner)
}

/** The payload of a change of a lock's holder. */
export interface LockChange {
  readonly fence: Index
  /** True if the previous holder did not release the lock. */
  readonly inherited: boolean
  /** The holder's value, as a view into the payload. */
  readonly value: Uint8Array
}

export function decodeLockChange(payload: Uint8Array): LockChange {
  const r = new Reader(payload)
  return { fence: r.u53(), inherited: r.u8() === 1, value: r.rest() }
}
