// The query for the first waiters of a lock (wire 16).
//
//   query:  u8 kind · u16 n · lock name
//   reply:  for each waiter, in the order of the queue: u8 n · the name of its session
import { Writer } from '@coppice/protocol'
import { writeKey } from '../operation-parts.ts'

export const QUERY_WAITERS = 13
/** A reply covers at most this many places of the queue. */
export const MAX_NAMED_WAITERS = 10

export function encodeWaiters(lock: Uint8Array): Uint8Array {
  const w = new Writer(3 + lock.length)
  w.u8(QUERY_WAITERS)
  writeKey(w, lock)
  return w.view()
}

export function writeWaiter(out: Writer, sessionName: Uint8Array): void {
  out.u8(sessionName.length)
  out.raw(sessionName)
}

export function decodeWaiters(reply: Uint8Array): Uint8Array[] {
  const names = []
  for (let at = 0; at < reply.length; at += 1 + reply[at]!) names.push(reply.subarray(at + 1, at + 1 + reply[at]!))
  return names
}
