// The messages with which a replica answers clerks.
import { MAX_PAGE_BYTES, readU32 } from '@coppice/protocol'
import type { ClerkId, Index, RefusalReason, RefusedMessage, RepliesMessage, RequestId } from '@coppice/protocol'
import type { Segment } from '../../state/clerk-session.ts'
import type { Services } from '../../services/services.ts'

type Needs = Pick<Services, 'counts' | 'options' | 'role'>

/** Builds the rejection of `count` consecutive requests, starting with the id `firstId`. */
export function refusedMessage(
  s: Needs,
  of: RefusedMessage['of'],
  clerkId: ClerkId,
  firstId: RequestId,
  count: number,
  reason: RefusalReason,
  message = '',
): RefusedMessage {
  const { epoch, primary } = whoLeads(s)
  s.counts.refused(of, reason, count)
  return { kind: 'refused', of, clerkId, firstId, count, reason, expected: 0, epoch, primary, message }
}

/** Redirects a client, because this replica is not the primary of an epoch that is known to be running. */
export function movedMessage(
  s: Needs,
  of: RefusedMessage['of'],
  clerkId: ClerkId,
  firstId: RequestId,
  count: number,
): RefusedMessage {
  return refusedMessage(s, of, clerkId, firstId, count, 'moved')
}

/**
 * Returns the newest active epoch that this replica knows, and the primary to which clients should go. During a planned
 * change, that is the primary of the next epoch.
 */
function whoLeads(s: Needs): { epoch: number; primary: string } {
  const known = s.role.configuration
  const { drain } = s.role
  if (drain !== undefined && drain.target !== s.options.id && (known?.epoch ?? 0) < drain.epoch)
    return { epoch: known?.epoch ?? s.role.meta.epoch, primary: drain.target }
  // A client may know of the activation before this replica does, and must not be sent back to a frozen primary.
  if (known !== undefined && known.epoch < s.role.meta.epoch) return { epoch: known.epoch, primary: '' }
  return { epoch: known?.epoch ?? s.role.meta.epoch, primary: known?.members[0] ?? s.role.primary }
}

/**
 * Splits the replies to consecutive requests into messages that are small enough for any connection. `bytes` holds all
 * the replies, already encoded as in a message.
 */
export function* storedReplies(
  s: Needs,
  clerkId: ClerkId,
  segment: Segment,
  bytes: Uint8Array,
): Generator<{ readonly lastIndex: Index; readonly message: RepliesMessage }> {
  const { epoch } = s.role.meta
  for (let from = 0, start = 0; from < segment.count;) {
    let end = start
    let to = from
    while (to < segment.count && (to === from || end - start < MAX_PAGE_BYTES)) {
      end += 5 + readU32(bytes, end + 1)
      to++
    }
    const lastIndex = segment.index + segment.step * (to - 1)
    const replies = { buffer: bytes, start, end }
    const run = { clerkId, firstRequestId: segment.first + from, count: to - from, replies }
    yield { lastIndex, message: { kind: 'replies', ...run, epoch, minIndex: lastIndex + 1 } }
    from = to
    start = end
  }
}
