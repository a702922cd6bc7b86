// The query for the waiters of a lock. With `from`, it asks for a page that begins at that place of the queue. Only a
// replica's own routes do that.
//
//   query:  u8 kind · u16 n · lock name · [u53 from]
//   reply:  [u53 the place of the next page, or 0] · for each waiter, in order: u8 n · the name of its session
import { readU53, Writer, type Index } from '@coppice/protocol'
import { readU16, writeKey } from '../operation-parts.ts'

export const QUERY_WAITERS = 13
/** A reply covers at most this many places of the queue. */
export const MAX_NAMED_WAITERS = 10
/** A page covers at most this many. */
export const WAITERS_PER_PAGE = 100

export function encodeWaiters(lock: Uint8Array, from?: Index): Uint8Array {
  const w = new Writer(11 + lock.length)
  w.u8(QUERY_WAITERS)
  writeKey(w, lock)
  if (from !== undefined) w.u53(from)
  return w.view()
}

/** The end of the lock's name in the valid query at `start`. */
export const waitersNameEnd = (b: Uint8Array, start: number): number => start + 3 + readU16(b, start + 1)

export function decodeWaiterPage(reply: Uint8Array): { readonly names: Uint8Array[]; readonly next: Index } {
  return { names: decodeWaiters(reply.subarray(8)), next: readU53(reply, 0) }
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
