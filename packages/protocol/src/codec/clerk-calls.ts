// Encoders and decoders of the request and read messages between clerks and replicas (PROTOCOL 4, 6). Decoded
// operations and replies are ranges of the frame, not copies.
import { copyRange, DecodeError, type Reader, Writer, writeU32, writeU53 } from '../encoding/bytes.ts'
import { MAX_OPERATION_BYTES, MAX_RUN_REQUESTS } from '../cluster/limits.ts'
import type { RefusalReason } from '../messages/data.ts'
import type { Message } from '../messages/index.ts'
import type { TextPort } from '../contracts/ports.ts'
import {
  checkOps,
  NONCE_BYTES,
  RUN_REGISTER,
  RUN_REQUESTS,
  RUN_SKIP,
  readRequests,
  REQUESTS_HEAD_BYTES,
  writeRequestsHead,
} from '../formats/record.ts'
import {
  KIND_ORDERED_REQUESTS,
  KIND_READS,
  KIND_READ_REPLIES,
  KIND_REFUSED,
  KIND_REGISTERED,
  KIND_REPLIES,
} from './kinds.ts'

const REASONS: readonly RefusalReason[] = [
  'moved',
  'outOfOrder',
  'stale',
  'window',
  'overloaded',
  'sessionExpired',
  'behind',
  'retry',
  'invalid',
  'tooLarge',
  'denied',
  'noSpace',
  'unsupported',
  'wait',
]
const REFUSED_OF = ['requests', 'register', 'skip', 'reads'] as const

/** Without `withOps`, the result is only the head, which the operations must follow. */
export function encodeRequests(message: Extract<Message, { kind: 'requests' }>, withOps = true): Uint8Array {
  const { buffer, start, end } = message.ops
  const b = new Uint8Array(REQUESTS_HEAD_BYTES + (withOps ? end - start : 0))
  const kind = message.ordered === true ? KIND_ORDERED_REQUESTS : RUN_REQUESTS
  writeRequestsHead(b, 0, kind, message, end - start)
  if (withOps) copyRange(buffer, start, end, b, REQUESTS_HEAD_BYTES)
  return b
}

export function decodeRequests(r: Reader, ordered: true | undefined): Message {
  const { clerkId, firstRequestId, firstIncomplete, count, opsStart: start, opsEnd: end } = readRequests(r)
  r.finish()
  checkOps(r.buffer, start, end, countOf(count), MAX_OPERATION_BYTES)
  const ops = { buffer: r.buffer, start, end }
  return { kind: 'requests', clerkId, firstRequestId, firstIncomplete, count, ops, ordered }
}

export function encodeRegister(message: Extract<Message, { kind: 'register' }>): Uint8Array {
  const w = new Writer(1 + NONCE_BYTES)
  w.u8(RUN_REGISTER)
  w.raw(message.nonce)
  return w.view()
}

export function decodeRegister(r: Reader): Message {
  const at = r.skip(NONCE_BYTES)
  r.finish()
  return { kind: 'register', nonce: r.buffer.slice(at, at + NONCE_BYTES) }
}

export function encodeSkip(message: Extract<Message, { kind: 'skip' }>): Uint8Array {
  const w = new Writer(33)
  w.u8(RUN_SKIP)
  w.u53(message.clerkId)
  w.u53(message.from)
  w.u53(message.to)
  w.u53(message.firstIncomplete)
  return w.view()
}

export function decodeSkip(r: Reader): Message {
  const clerkId = r.u53()
  const from = r.u53()
  const to = r.u53()
  const firstIncomplete = r.u53()
  r.finish()
  if (to < from) throw new DecodeError('the range of request ids to skip is empty')
  return { kind: 'skip', clerkId, from, to, firstIncomplete }
}

export function encodeReads(message: Extract<Message, { kind: 'reads' }>): Uint8Array {
  const w = new Writer(26 + message.ops.end - message.ops.start)
  w.u8(KIND_READS)
  w.u53(message.firstReadId)
  w.u32(message.minEpoch)
  w.u53(message.minIndex)
  w.u8(message.stale ? 1 : 0)
  w.u32(message.count)
  w.rawRange(message.ops.buffer, message.ops.start, message.ops.end)
  return w.view()
}

export function decodeReads(r: Reader): Message {
  const firstReadId = r.u53()
  const minEpoch = r.u32()
  const minIndex = r.u53()
  const stale = r.u8() !== 0
  const count = countOf(r.u32())
  checkOps(r.buffer, r.at, r.end, count, MAX_OPERATION_BYTES)
  return {
    kind: 'reads',
    firstReadId,
    minEpoch,
    minIndex,
    stale,
    count,
    ops: { buffer: r.buffer, start: r.at, end: r.end },
  }
}

export function encodeReplies(message: Extract<Message, { kind: 'replies' }>): Uint8Array {
  const { buffer, start, end } = message.replies
  const b = new Uint8Array(33 + end - start)
  b[0] = KIND_REPLIES
  writeU53(b, 1, message.clerkId)
  writeU53(b, 9, message.firstRequestId)
  writeU32(b, 17, message.count)
  writeU32(b, 21, message.epoch)
  writeU53(b, 25, message.minIndex)
  copyRange(buffer, start, end, b, 33)
  return b
}

export function decodeReplies(r: Reader): Message {
  const clerkId = r.u53()
  const firstRequestId = r.u53()
  const count = r.u32()
  const epoch = r.u32()
  const minIndex = r.u53()
  return {
    kind: 'replies',
    clerkId,
    firstRequestId,
    count,
    epoch,
    minIndex,
    replies: { buffer: r.buffer, start: r.at, end: r.end },
  }
}

export function encodeRegistered(message: Extract<Message, { kind: 'registered' }>): Uint8Array {
  const w = new Writer(1 + NONCE_BYTES + 12)
  w.u8(KIND_REGISTERED)
  w.raw(message.nonce)
  w.u53(message.clerkId)
  w.u32(message.epoch)
  return w.view()
}

export function decodeRegistered(r: Reader): Message {
  const at = r.skip(NONCE_BYTES)
  const clerkId = r.u53()
  const epoch = r.u32()
  r.finish()
  return { kind: 'registered', nonce: r.buffer.slice(at, at + NONCE_BYTES), clerkId, epoch }
}

export function encodeRefused(message: Extract<Message, { kind: 'refused' }>, text: TextPort): Uint8Array {
  const w = new Writer(96)
  w.u8(KIND_REFUSED)
  w.u8(REFUSED_OF.indexOf(message.of))
  w.u53(message.clerkId)
  w.u53(message.firstId)
  w.u32(message.count)
  w.u8(REASONS.indexOf(message.reason))
  w.u53(message.expected)
  w.u32(message.epoch)
  w.bytes(text.encode(message.primary))
  w.bytes(text.encode(message.message))
  return w.view()
}

export function decodeRefused(r: Reader, text: TextPort): Message {
  const of = REFUSED_OF[r.u8()]
  const clerkId = r.u53()
  const firstId = r.u53()
  const count = r.u32()
  const reason = REASONS[r.u8()]
  const expected = r.u53()
  const epoch = r.u32()
  const primary = text.decode(r.bytes())
  const message = text.decode(r.bytes())
  r.finish()
  if (of === undefined || reason === undefined) throw new DecodeError('the response has an unknown rejection code')
  return { kind: 'refused', of, clerkId, firstId, count, reason, expected, epoch, primary, message }
}

export function encodeReadReplies(message: Extract<Message, { kind: 'readReplies' }>): Uint8Array {
  const w = new Writer(29 + message.replies.end - message.replies.start)
  w.u8(KIND_READ_REPLIES)
  w.u53(message.firstReadId)
  w.u32(message.count)
  w.u32(message.epoch)
  w.u53(message.minIndex)
  w.u32(Math.min(Math.ceil(message.ageMs), 0xffff_ffff))
  w.rawRange(message.replies.buffer, message.replies.start, message.replies.end)
  return w.view()
}

export function decodeReadReplies(r: Reader): Message {
  const firstReadId = r.u53()
  const count = r.u32()
  const epoch = r.u32()
  const minIndex = r.u53()
  const ageMs = r.u32()
  return {
    kind: 'readReplies',
    firstReadId,
    count,
    epoch,
    minIndex,
    ageMs,
    replies: { buffer: r.buffer, start: r.at, end: r.end },
  }
}

function countOf(n: number): number {
  if (n < 1 || n > MAX_RUN_REQUESTS)
    throw new DecodeError(`a frame has ${n} requests, but must have 1 to ${MAX_RUN_REQUESTS}`)
  return n
}
