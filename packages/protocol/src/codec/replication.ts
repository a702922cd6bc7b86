// Encoders and decoders of the replication messages between the members of an epoch (PROTOCOL 4, 5).
import { type Reader, Writer } from '../bytes.js'
import type { Message } from '../messages/index.js'
import { KIND_APPEND, KIND_APPEND_ACK, KIND_COMMIT, KIND_COMMIT_AT, KIND_PING, KIND_PONG } from './kinds.js'

const APPEND_HEAD_BYTES = 1 + 4 + 8 + 4 + 8

export function encodeAppend(message: Extract<Message, { kind: 'append' }>): Uint8Array {
  const w = new Writer(APPEND_HEAD_BYTES + message.record.length)
  w.u8(KIND_APPEND)
  w.u32(message.epoch)
  w.u53(message.prevIndex)
  w.u32(message.prevEntryEpoch)
  w.u53(message.commitIndex)
  w.raw(message.record)
  return w.view()
}

export function decodeAppend(r: Reader): Message {
  const epoch = r.u32()
  const prevIndex = r.u53()
  const prevEntryEpoch = r.u32()
  const commitIndex = r.u53()
  return { kind: 'append', epoch, prevIndex, prevEntryEpoch, commitIndex, record: r.rest() }
}

export function encodeAppendAck(message: Extract<Message, { kind: 'appendAck' }>): Uint8Array {
  const w = new Writer(25 + message.holds.length * 16)
  w.u8(KIND_APPEND_ACK)
  w.u32(message.epoch)
  w.u53(message.durableIndex)
  w.u53(message.nextIndex)
  w.u32(message.holds.length)
  for (const [from, to] of message.holds) {
    w.u53(from)
    w.u53(to)
  }
  return w.view()
}

export function decodeAppendAck(r: Reader): Message {
  const epoch = r.u32()
  const durableIndex = r.u53()
  const nextIndex = r.u53()
  const n = r.u32()
  const holds: [number, number][] = []
  for (let i = 0; i < n; i++) holds.push([r.u53(), r.u53()])
  r.finish()
  return { kind: 'appendAck', epoch, durableIndex, nextIndex, holds }
}

export function encodeCommit(message: Extract<Message, { kind: 'commit' }>): Uint8Array {
  const { time } = message
  const w = new Writer(time === undefined ? 21 : 37)
  w.u8(time === undefined ? KIND_COMMIT : KIND_COMMIT_AT)
  w.u32(message.epoch)
  w.u53(message.commitIndex)
  w.u53(message.nextIndex)
  if (time === undefined) return w.view()
  w.u53(time.elapsedMs)
  w.u53(time.earliestMs)
  return w.view()
}

export function decodeCommit(r: Reader): Message {
  const epoch = r.u32()
  const commitIndex = r.u53()
  const nextIndex = r.u53()
  r.finish()
  return { kind: 'commit', epoch, commitIndex, nextIndex }
}

export function decodeCommitAt(r: Reader): Message {
  const epoch = r.u32()
  const commitIndex = r.u53()
  const nextIndex = r.u53()
  const time = { elapsedMs: r.u53(), earliestMs: r.u53() }
  r.finish()
  return { kind: 'commit', epoch, commitIndex, nextIndex, time }
}

export function encodePing(message: Extract<Message, { kind: 'ping' | 'pong' }>): Uint8Array {
  const w = new Writer(14)
  w.u8(message.kind === 'ping' ? KIND_PING : KIND_PONG)
  w.u32(message.epoch)
  w.u53(message.round)
  if (message.kind === 'pong') w.u8(message.ok ? 1 : 0)
  return w.view()
}

export function decodePing(r: Reader): Message {
  const epoch = r.u32()
  const round = r.u53()
  r.finish()
  return { kind: 'ping', epoch, round }
}

export function decodePong(r: Reader): Message {
  const epoch = r.u32()
  const round = r.u53()
  const ok = r.u8() !== 0
  r.finish()
  return { kind: 'pong', epoch, round, ok }
}
