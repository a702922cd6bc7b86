// Passes messages by value. Data messages are copied when they are sent, as they would be by encoding. Control messages
// are shared between sender and receiver. With some seeds, the shared messages are frozen, which catches code that
// changes a message after sending it. With other seeds, every message goes through the real codec.
import { asKnownBy, decodeMessage, encodeMessage } from '@coppice/protocol'
import type { LinkKind, Message, Ops, TextPort } from '@coppice/protocol'

/** How a message crosses the simulated network: as the same object, as the same object frozen, or encoded as bytes. */
export type PassMode = 'share' | 'freeze' | 'codec'

/** A message in flight, which is delivered `copies` times. `open` returns a separate value for each delivery. */
export interface Parcel {
  open(): Message
}

/**
 * Prepares a message for delivery over the simulated network. `version` is the protocol version that both ends support.
 * Returns undefined if the receiver does not know this kind of message.
 */
export function pack(
  sent: Message,
  link: LinkKind,
  version: number,
  mode: PassMode,
  text: TextPort,
  copies = 1,
): Parcel | undefined {
  const message = asKnownBy(sent, version)
  if (message === undefined) return undefined
  if (mode === 'codec') {
    const encoded = encodeMessage(message, text).slice()
    return { open: () => decodeMessage(copies > 1 ? encoded.slice() : encoded, link, text) }
  }
  const copy = copyData(message)
  if (copy === undefined) {
    if (mode === 'freeze') deepFreeze(message)
    return { open: () => message }
  }
  return { open: () => (copies > 1 ? copyData(copy)! : copy) }
}

function copyOps(ops: Ops): Ops {
  return { buffer: ops.buffer.slice(ops.start, ops.end), start: 0, end: ops.end - ops.start }
}

/** A copy of a data message with its own bytes; undefined for a control message. */
function copyData(message: Message): Message | undefined {
  switch (message.kind) {
    case 'requests':
    case 'reads': {
      const ops = copyOps(message.ops)
      return { ...message, ops }
    }
    case 'replies':
    case 'readReplies': {
      const replies = copyOps(message.replies)
      return { ...message, replies }
    }
    case 'register':
    case 'registered':
      return { ...message, nonce: message.nonce.slice() }
    case 'forward':
    case 'forwardedReply':
      return { ...message, message: copyData(message.message) ?? message.message } as Message
    case 'append':
      return { ...message, record: message.record.slice() }
    case 'logChunk':
      return { ...message, records: message.records.slice() }
    case 'snapshotChunk':
      return { ...message, bytes: message.bytes.slice() }
    default:
      return undefined
  }
}

/**
 * Overwrites the bytes of a message after the core has processed it. This exposes code that wrongly keeps a reference
 * to those bytes.
 */
export function poison(message: Message): void {
  if (message.kind === 'requests' || message.kind === 'reads') message.ops.buffer.fill(0xaa)
}

export function deepFreeze(value: unknown): void {
  if (value === null || typeof value !== 'object' || Object.isFrozen(value) || value instanceof Uint8Array) return
  Object.freeze(value)
  for (const key in value) deepFreeze((value as Record<string, unknown>)[key])
}
