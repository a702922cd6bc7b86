// Rule O3: if a clerk has to repeat a request, the later requests of its ordered session must not overtake that
// request. The primary therefore remembers the request's id as the session's barrier. It rejects later requests that
// the clerk sent before receiving the reply to the barrier request. The clerk holds those requests back until it has
// completed the repeated request.
import { readU32, type RefusedMessage, type RequestId, type RequestsMessage } from '@coppice/protocol'
import type { Services } from '../../services/services.ts'
import type { ClerkSession } from '../../state/clerk-session.ts'
import { refusedMessage } from './replies.ts'

type Needs = Pick<Services, 'counts' | 'due' | 'options' | 'role' | 'rules' | 'state'>

/** The size of the status byte and the length field that precede each encoded reply. */
const REPLY_HEAD_BYTES = 5

/**
 * Whether these ordered requests must wait. They must if the clerk sent them before it received the reply to an earlier
 * request that it may have to repeat (`session.barrier`).
 */
export function isBeforeBarrier(s: Needs, session: ClerkSession, m: RequestsMessage): boolean {
  if (m.ordered !== true) return false
  if (session.segments.length > 0 && session.segments[0]!.index < s.role.meta.start) restoreBarrier(s, session)
  return m.firstIncomplete <= session.barrier
}

/**
 * Treats the session's last request from an earlier epoch as one that the clerk may have to repeat. The real value of
 * `session.barrier` does not survive a failover, so the new primary cannot know which requests must be repeated.
 */
function restoreBarrier(s: Needs, session: ClerkSession): void {
  if (s.rules.repeats === undefined) return
  const { first, count } = session.segments.findLast(({ index }) => index < s.role.meta.start)!
  session.barrier = Math.max(session.barrier, first + count - 1)
}

/**
 * Builds the rejection of the requests [from, to). The clerk must resend them after it has received the reply to the
 * request `session.barrier`.
 */
export function waitMessage(s: Needs, session: ClerkSession, from: RequestId, to: RequestId): RefusedMessage {
  return { ...refusedMessage(s, 'requests', session.clerkId, from, to - from, 'wait'), expected: session.barrier + 1 }
}

/**
 * Applies the pending entries, and returns whether the client may have to repeat the operation that was admitted last.
 * That operation begins at `start` in `buffer`.
 */
export function lastNeedsRepeat(s: Needs, buffer: Uint8Array, start: number): boolean {
  // The reply is not known within this slice. Assuming a repeat costs the clerk one round trip.
  if (!s.due.advance()) return true
  const replies = s.state.applier.fullReplies
  let last = 0
  for (let at = 0; at < replies.length; at += REPLY_HEAD_BYTES + readU32(replies, at + 1)) last = at
  return s.rules.repeats!.isNeeded(buffer, start, replies.subarray(last + REPLY_HEAD_BYTES))
}
