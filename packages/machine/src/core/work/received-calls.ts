// Runs calls from other groups exactly once and in order. Calls arrive in batches. The replies to a batch are kept
// until the next batch confirms that the calling group has received those replies.
import { MAX_VALUE_BYTES, type BytesPort, type Index, type Millis } from '@coppice/protocol'
import type { Caller } from '../root.ts'
import { isNumbered, OWN_GROUP, type Numbered } from './sent-calls.ts'
import { failedReply } from '../wire.ts'

/** The built-in command that delivers a batch of calls. */
export const RECEIVE = '$receive'

/** Once the replies reach this size, the remaining calls are left for the next batch. */
const MAX_REPLY_BYTES = 64 * 1024

/** A batch of calls. The caller has received the replies to all earlier calls. */
export interface IncomingCalls {
  /** The caller's identity: see `callerOf`. */
  readonly from: string
  readonly calls: Numbered
}

/**
 * Returns the identity of a calling group: its name, the time at which its log began (`since`), and its last restore
 * (`born`). A recreated or restored group therefore counts as a new caller. Calls addressed to OWN_GROUP get a
 * different identity from calls that a group addresses to its own name, because the two use separate queues.
 */
export const callerOf = (
  group: string,
  to: string,
  { since, born }: { readonly since: Millis; readonly born?: Index },
): string => [to === OWN_GROUP ? `${group}/` : group, since, ...(born === undefined ? [] : [born])].join('/')

/** Returns true if `sent` is a well-formed batch. */
export function isIncoming(sent: unknown): sent is IncomingCalls {
  const { from, calls } = (sent ?? {}) as Partial<IncomingCalls>
  return typeof from === 'string' && isNumbered(calls) && calls.length > 0
}

/**
 * Runs the calls of a batch that have not run yet. Returns the replies in order, and the new deduplication state for
 * the calling group. The replies may cover only the first calls of the batch.
 */
export function answersTo(
  { calls }: IncomingCalls,
  known: Caller | undefined,
  perform: (call: Uint8Array, part: number) => Uint8Array,
  port: BytesPort,
): { readonly answers: readonly Uint8Array[]; readonly caller: Caller } {
  const [[first]] = calls as [Numbered[number]]
  const replies = new Map([...(known?.replies ?? [])].filter(([number]) => number >= first))
  let newest = known?.number ?? 0
  const answers: Uint8Array[] = []
  let bytes = 0
  for (const [number, call] of calls) {
    if (bytes > MAX_REPLY_BYTES) break
    let reply = replies.get(number)
    if (reply === undefined && number <= newest) reply = failedReply(PASSED, port)
    else if (reply === undefined) {
      reply = withinLimits(perform(call, answers.length), port)
      replies.set(number, reply)
      newest = number
    }
    answers.push(reply)
    bytes += reply.length
  }
  return { answers, caller: { number: newest, replies } }
}

/**
 * The error for a repeated call whose reply is no longer stored, which only an outdated courier sends. This message and
 * the one in `withinLimits` are replicated state and must not change.
 */
const PASSED = {
  name: 'StateError',
  code: 'CALL_PASSED',
  message: 'a later call of this group was done already, and the answer to this one is kept no more',
}

/**
 * Returns the reply, or an error reply if it is too large to be sent back to the calling group as the input of a
 * command.
 */
function withinLimits(reply: Uint8Array, port: BytesPort): Uint8Array {
  if (reply.length <= MAX_VALUE_BYTES) return reply
  const message = `the call was done, and its answer of ${reply.length} bytes is above the limit of ${MAX_VALUE_BYTES}`
  return failedReply({ name: 'StateError', code: 'TOO_LARGE', message }, port)
}
