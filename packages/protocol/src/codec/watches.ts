// Encoders and decoders of the watch messages between clerks and replicas.
import { DecodeError, type Reader, Writer } from '../encoding/bytes.ts'
import { checkChanges } from '../formats/changes.ts'
import { MAX_TOPIC_BYTES, MAX_WATCH_WINDOW_BYTES } from '../cluster/limits.ts'
import type { WatchEndReason } from '../messages/data.ts'
import type { Message } from '../messages/index.ts'
import {
  KIND_CHANGES,
  KIND_CREDIT,
  KIND_TOPIC_WATCH,
  KIND_UNWATCH,
  KIND_VIEW_WATCH,
  KIND_WATCH,
  KIND_WATCH_END,
} from './kinds.ts'

const CHANGES_HEAD_BYTES = 1 + 8 + 4 + 8
const WATCH_ENDS: readonly WatchEndReason[] = ['compacted', 'moved', 'overloaded', 'denied', 'unsupported']

export function encodeWatch(message: Extract<Message, { kind: 'watch' }>): Uint8Array {
  const w = new Writer(39 + message.topic.length)
  if (message.view === undefined) w.u8(message.topicsOnly === true ? KIND_TOPIC_WATCH : KIND_WATCH)
  else {
    w.u8(KIND_VIEW_WATCH)
    w.bytes(message.view)
  }
  w.u53(message.watchId)
  w.u8(message.stream)
  w.u8(message.exact ? 1 : 0)
  w.u53(message.from)
  w.u53(message.credit)
  w.bytes(message.topic)
  return w.view()
}

export function decodeWatch(r: Reader): Extract<Message, { kind: 'watch' }> {
  const watchId = r.u53()
  const stream = r.u8()
  const exact = r.u8() !== 0
  const from = r.u53()
  const credit = windowOf(r.u53())
  const topic = r.bytes()
  r.finish()
  if (topic.length > MAX_TOPIC_BYTES)
    throw new DecodeError(`a topic of ${topic.length} bytes is above the limit of ${MAX_TOPIC_BYTES}`)
  return { kind: 'watch', watchId, stream, exact, topic, from, credit }
}

export function decodeViewWatch(r: Reader): Message {
  const view = r.bytes()
  if (view.length > MAX_TOPIC_BYTES)
    throw new DecodeError(`a view of ${view.length} bytes is above the limit of ${MAX_TOPIC_BYTES}`)
  return { ...decodeWatch(r), view }
}

export function encodeUnwatch(message: Extract<Message, { kind: 'unwatch' }>): Uint8Array {
  const w = new Writer(9)
  w.u8(KIND_UNWATCH)
  w.u53(message.watchId)
  return w.view()
}

export function decodeUnwatch(r: Reader): Message {
  const watchId = r.u53()
  r.finish()
  return { kind: 'unwatch', watchId }
}

export function encodeCredit(message: Extract<Message, { kind: 'credit' }>): Uint8Array {
  const w = new Writer(17)
  w.u8(KIND_CREDIT)
  w.u53(message.watchId)
  w.u53(message.bytes)
  return w.view()
}

export function decodeCredit(r: Reader): Message {
  const watchId = r.u53()
  const bytes = r.u53()
  r.finish()
  return { kind: 'credit', watchId, bytes }
}

export function encodeChanges(message: Extract<Message, { kind: 'changes' }>): Uint8Array {
  const { buffer, start, end } = message.changes
  const w = new Writer(CHANGES_HEAD_BYTES + end - start)
  w.u8(KIND_CHANGES)
  w.u53(message.watchId)
  w.u32(message.epoch)
  w.u53(message.next)
  w.rawRange(buffer, start, end)
  return w.view()
}

export function decodeChanges(r: Reader): Message {
  const watchId = r.u53()
  const epoch = r.u32()
  const next = r.u53()
  checkChanges(r.buffer, r.at, r.end)
  return { kind: 'changes', watchId, epoch, next, changes: { buffer: r.buffer, start: r.at, end: r.end } }
}

export function encodeWatchEnd(message: Extract<Message, { kind: 'watchEnd' }>): Uint8Array {
  const w = new Writer(22)
  w.u8(KIND_WATCH_END)
  w.u53(message.watchId)
  w.u32(message.epoch)
  w.u8(WATCH_ENDS.indexOf(message.reason))
  w.u53(message.floor)
  return w.view()
}

export function decodeWatchEnd(r: Reader): Message {
  const watchId = r.u53()
  const epoch = r.u32()
  const reason = WATCH_ENDS[r.u8()]
  const floor = r.u53()
  r.finish()
  if (reason === undefined) throw new DecodeError('unknown reason for the end of a watch')
  return { kind: 'watchEnd', watchId, epoch, reason, floor }
}

function windowOf(bytes: number): number {
  if (bytes > MAX_WATCH_WINDOW_BYTES)
    throw new DecodeError(`a watch window of ${bytes} bytes is above the limit of ${MAX_WATCH_WINDOW_BYTES}`)
  return bytes
}
