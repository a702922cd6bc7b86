// The reply to a merge: one answer for each edit, as JSON. The reply is stored under the idempotency key, so its size
// is limited. Values that do not fit are left out, and the client reads them separately.
//
//   u8 0 · answers as JSON  |  refusals of any write (replies.ts)
import { MAX_STORED_REPLY_BYTES, type BytesPort, type TextPort, type Writer } from '@coppice/protocol'
import type { Delta, MergeAnswer } from '@coppice/mergeable/core'
import { decodeWriteReply, WRITE_OK, type WriteReply } from './replies.ts'

/**
 * The answer to one edit of a merge, as it is sent. `long` means that the merged value or patch was left out. In that
 * case `delta`, if it fits into the reply, turns the client's value into the merged value.
 */
export type SentAnswer = MergeAnswer & { readonly long?: true; readonly delta?: Delta }

/**
 * The number of bytes of a merge reply that may be used for merged values and for the conflicting values of conflicts.
 * The rest of the reply is reserved for answers without such details.
 */
export const DETAIL_BYTES = MAX_STORED_REPLY_BYTES / 2
const BRIEF_CHARS = 100

export function writeAnswers(answers: readonly SentAnswer[], bytes: BytesPort, out: Writer): void {
  let left = DETAIL_BYTES
  const parts = answers.map((answer) => {
    const whole = JSON.stringify(answer)
    const length = bytes.utf8Length(whole)
    if (length > left) return JSON.stringify(brief(answer))
    left -= length
    return whole
  })
  const json = `[${parts.join(',')}]`
  out.u8(WRITE_OK)
  const at = out.grow(bytes.utf8Length(json))
  bytes.writeUtf8(out.buffer, json, at)
}

function brief(answer: MergeAnswer): SentAnswer {
  if ('ok' in answer) return { ok: true, version: answer.version, long: true, stamp: answer.stamp }
  if ('refused' in answer) return { refused: answer.refused.slice(0, BRIEF_CHARS) }
  // Replace a type mismatch with the short answer `held` (not applied because another edit failed). Earlier answers of
  // this reply already show why the request failed.
  if ('typeMismatch' in answer) return { held: true }
  if (!('conflict' in answer)) return answer
  const { code, message } = answer.conflict
  return { conflict: { code, message: message.slice(0, BRIEF_CHARS), path: [] } }
}

/** Throws a DecodeError or a SyntaxError for a malformed reply. */
export function decodeMergeReply(
  reply: Uint8Array,
  text: TextPort,
):
  | { readonly kind: 'answers'; readonly answers: readonly SentAnswer[] }
  | Exclude<WriteReply, { kind: 'ok' | 'mismatch' }> {
  if (reply[0] === WRITE_OK)
    return { kind: 'answers', answers: JSON.parse(text.decode(reply.subarray(1))) as SentAnswer[] }
  return decodeWriteReply(reply) as Exclude<WriteReply, { kind: 'ok' | 'mismatch' }>
}
