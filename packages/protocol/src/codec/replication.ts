// Encoders and decoders of the replication messages between the members of an epoch (PROTOCOL 4, 5). The
// messages that every write causes have fixed offsets, so each is allocated and checked for its length once.
import { type Reader, readU32, readU53, writeU32, writeU53, Writer } from '../encoding/bytes.ts'
import type { Message } from '../messages/index.ts'
import { KIND_APPEND, KIND_APPEND_ACK, KIND_COMMIT, KIND_COMMIT_AT, KIND_PING, KIND_PONG } from './kinds.ts'

/** Every one of these messages begins with: u8 kind · u32 epoch · u53 index. */
const START_BYTES = 1 + 4 + 8
const APPEND_HEAD_BYTES = START_BYTES + 4 + 8
const ACK_HEAD_BYTES = START_BYTES + 8 + 4
const COMMIT_BYTES = START_BYTES + 8
const COMMIT_AT_BYTES = COMMIT_BYTES + 8 + 8

function start(length: number, kind: number, epoch: number, index: number): Uint8Array {
  const b = new Uint8Array(length)
  b[0] = kind
  writeU32(b, 1, epoch)
  writeU53(b, 5, index)
  return b
}

export function encodeAppend(message: Extract<Message, { kind: 'append' }>): Uint8Array {
  const b = start(APPEND_HEAD_BYTES + message.record.length, KIND_APPEND, message.epoch, message.prevIndex)
  writeU32(b, 13, message.prevEntryEpoch)
  writeU53(b, 17, message.commitIndex)
  b.set(message.record, APPEND_HEAD_BYTES)
  return b
}

// A decoder gets its reader after the kind byte. `at` is the offset of that byte.
export function decodeAppend(r: Reader): Message {
  const b = r.buffer
  const at = r.skip(APPEND_HEAD_BYTES - 1) - 1
  return {
    kind: 'append',
    epoch: readU32(b, at + 1),
    prevIndex: readU53(b, at + 5),
    prevEntryEpoch: readU32(b, at + 13),
    commitIndex: readU53(b, at + 17),
    record: r.rest(),
  }
}

export function encodeAppendAck(message: Extract<Message, { kind: 'appendAck' }>): Uint8Array {
  const { holds } = message
  const b = start(ACK_HEAD_BYTES + holds.length * 16, KIND_APPEND_ACK, message.epoch, message.durableIndex)
  writeU53(b, 13, message.nextIndex)
  writeU32(b, 21, holds.length)
  for (let i = 0, at = ACK_HEAD_BYTES; i < holds.length; i++, at += 16) {
    writeU53(b, at, holds[i]![0])
    writeU53(b, at + 8, holds[i]![1])
  }
  return b
}

export function decodeAppendAck(r: Reader): Message {
  const b = r.buffer
  const at = r.skip(ACK_HEAD_BYTES - 1) - 1
  const holds: [number, number][] = []
  for (let left = readU32(b, at + 21); left > 0; left--) holds.push([r.u53(), r.u53()])
  r.finish()
  const epoch = readU32(b, at + 1)
  return { kind: 'appendAck', epoch, durableIndex: readU53(b, at + 5), nextIndex: readU53(b, at + 13), holds }
}

export function encodeCommit({
  epoch,
  commitIndex,
  nextIndex,
  time,
}: Extract<Message, { kind: 'commit' }>): Uint8Array {
  const b =
    time === undefined
      ? start(COMMIT_BYTES, KIND_COMMIT, epoch, commitIndex)
      : start(COMMIT_AT_BYTES, KIND_COMMIT_AT, epoch, commitIndex)
  writeU53(b, 13, nextIndex)
  if (time === undefined) return b
  writeU53(b, 21, time.elapsedMs)
  writeU53(b, 29, time.earliestMs)
  return b
}

export function decodeCommit(r: Reader): Message {
  const b = r.buffer
  const at = r.skip(COMMIT_BYTES - 1) - 1
  r.finish()
  return { kind: 'commit', epoch: readU32(b, at + 1), commitIndex: readU53(b, at + 5), nextIndex: readU53(b, at + 13) }
}

export function decodeCommitAt(r: Reader): Message {
  const b = r.buffer
  const at = r.skip(COMMIT_AT_BYTES - 1) - 1
  r.finish()
  const time = { elapsedMs: readU53(b, at + 21), earliestMs: readU53(b, at + 29) }
  const epoch = readU32(b, at + 1)
  return { kind: 'commit', epoch, commitIndex: readU53(b, at + 5), nextIndex: readU53(b, at + 13), time }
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
