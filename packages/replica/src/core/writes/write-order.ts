// Rule O3: if a clerk has to repeat a request, the later requests of its ordered session must not overtake that
// request. The primary therefore sets a barrier at the request, and refuses later requests that the clerk sent before
// it had received the answer. The clerk then holds those requests back until it has finished the repetition.
import { readU32, type RefusedMessage, type RequestId, type RequestsMessage } from '@coppice/protocol'
import type { Shared } from '../shared.js'
import type { ClerkSession } from '../state/clerk-session.js'
import { refusedMessage } from './replies.js'

/** The status byte and the length that precede each reply of a run. */
const REPLY_HEAD_BYTES = 5

/** Whether the clerk sent this ordered frame before it had the answer to the request at the barrier. */
export function isBeforeBarrier(s: Shared, session: ClerkSession, m: RequestsMessage): boolean {
  if (m.ordered !== true) return false
  if (session.segments.length > 0 && session.segments[0]!.index < s.meta.start) restoreBarrier(s, session)
  return m.firstIncomplete <= session.barrier
}

/**
 * Sets the barrier at the session's last request from an earlier epoch. Barriers do not survive a failover, so any such
 * request may be one that has to be repeated.
 */
function restoreBarrier(s: Shared, session: ClerkSession): void {
  if (s.rules.repeats === undefined) return
  const { first, count } = session.segments.findLast(({ index }) => index < s.meta.start)!
  session.barrier = Math.max(session.barrier, first + count - 1)
}

/** The refusal of the requests [from, to), which must wait for the answer to the one at the barrier. */
export function waitMessage(s: Shared, session: ClerkSession, from: RequestId, to: RequestId): RefusedMessage {
  return { ...refusedMessage(s, 'requests', session.clerkId, from, to - from, 'wait'), expected: session.barrier + 1 }
}

/**
 * Applies the newest run immediately, and returns whether its last operation, which begins at `start`, has to be
 * repeated.
 */
export function lastNeedsRepeat(s: Shared, buffer: Uint8Array, start: number): boolean {
  const replies = s.applier.fullReplies
  let last = 0
  for (let at = 0; at < replies.length; at += REPLY_HEAD_BYTES + readU32(replies, at + 1)) last = at
  return s.rules.repeats!.isNeeded(buffer, start, replies.subarray(last + REPLY_HEAD_BYTES))
}
