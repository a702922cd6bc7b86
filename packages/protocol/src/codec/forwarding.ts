// The envelopes in which a member and the primary exchange the messages of a quiet clerk (PROTOCOL 6, rule K3).
//
//   forward          u53 client · u8 needs a token · u32 n · hash of the token · the clerk's message
//   forwardedReply   u53 client · the message for the clerk
import type { TextPort } from '../contracts/ports.ts'
import { DecodeError, type Reader, Writer } from '../encoding/bytes.ts'
import type { ForwardedReplyMessage, ForwardMessage } from '../messages/data.ts'
import type { Message } from '../messages/index.ts'
import { KIND_FORWARD, KIND_FORWARDED_REPLY } from './kinds.ts'

type DecodeInner = (kind: number, r: Reader, text: TextPort) => Message

export function encodeEnvelope(
  m: ForwardMessage | ForwardedReplyMessage,
  inner: Uint8Array,
  text: TextPort,
): Uint8Array {
  const w = new Writer(16 + inner.length)
  w.u8(m.kind === 'forward' ? KIND_FORWARD : KIND_FORWARDED_REPLY)
  w.u53(m.client)
  if (m.kind === 'forward') {
    w.u8(m.hash === null ? 0 : 1)
    w.bytes(text.encode(m.hash ?? ''))
  }
  w.raw(inner)
  return w.view()
}

export function decodeForward(r: Reader, text: TextPort, decodeInner: DecodeInner): Message {
  const client = r.u53()
  const needsToken = r.u8() !== 0
  const hash = text.decode(r.bytes())
  const message = decodeInner(r.u8(), r, text)
  if (message.kind === 'requests' || message.kind === 'register' || message.kind === 'skip')
    return { kind: 'forward', client, hash: needsToken ? hash : null, message }
  throw new DecodeError(`${message.kind} cannot be forwarded`)
}

export function decodeForwardedReply(r: Reader, text: TextPort, decodeInner: DecodeInner): Message {
  const client = r.u53()
  const message = decodeInner(r.u8(), r, text)
  if (message.kind === 'replies' || message.kind === 'registered' || message.kind === 'refused')
    return { kind: 'forwardedReply', client, message }
  throw new DecodeError(`${message.kind} cannot be forwarded`)
}
