// Encodes and decodes messages. The first byte is the kind. Control messages follow as JSON, data messages in fixed
// layouts. Decoded data messages are views of the received bytes.
import { DecodeError, EMPTY_BYTES, Reader } from '../encoding/bytes.js'
import type { AppendMessage, ChangesMessage } from '../messages/data.js'
import type { Message } from '../messages/index.js'
import type { LogChunkMessage, SnapshotChunkMessage } from '../messages/transfer.js'
import type { TextPort } from '../contracts/ports.js'
import { RUN_REGISTER, RUN_REQUESTS, RUN_SKIP } from '../formats/record.js'
import {
  decodeReadReplies,
  decodeReads,
  decodeRefused,
  decodeRegister,
  decodeRegistered,
  decodeReplies,
  decodeRequests,
  decodeSkip,
  encodeReadReplies,
  encodeReads,
  encodeRefused,
  encodeRegister,
  encodeRegistered,
  encodeReplies,
  encodeRequests,
  encodeSkip,
} from './clerk-calls.js'
import {
  decodeAppend,
  decodeAppendAck,
  decodeCommit,
  decodeCommitAt,
  decodePing,
  decodePong,
  encodeAppend,
  encodeAppendAck,
  encodeCommit,
  encodePing,
} from './replication.js'
import { decodeForward, decodeForwardedReply, encodeEnvelope } from './forwarding.js'
import { decodeLogChunk, decodeSnapshotChunk, encodeLogChunk, encodeSnapshotChunk } from './transfers.js'
import {
  decodeChanges,
  decodeCredit,
  decodeUnwatch,
  decodeViewWatch,
  decodeWatch,
  decodeWatchEnd,
  encodeChanges,
  encodeCredit,
  encodeUnwatch,
  encodeWatch,
  encodeWatchEnd,
} from './watches.js'
import { decodeControl, encodeControl, type LinkKind } from './control.js'
import {
  KIND_APPEND,
  KIND_APPEND_ACK,
  KIND_CHANGES,
  KIND_COMMIT,
  KIND_COMMIT_AT,
  KIND_CONTROL,
  KIND_CREDIT,
  KIND_FORWARD,
  KIND_FORWARDED_REPLY,
  KIND_LOG_CHUNK,
  KIND_ORDERED_REQUESTS,
  KIND_PING,
  KIND_PONG,
  KIND_READS,
  KIND_READ_REPLIES,
  KIND_REFUSED,
  KIND_REGISTERED,
  KIND_REPLIES,
  KIND_SNAPSHOT_CHUNK,
  KIND_TOPIC_WATCH,
  KIND_UNWATCH,
  KIND_VERSIONED_SNAPSHOT_CHUNK,
  KIND_VIEW_WATCH,
  KIND_WATCH,
  KIND_WATCH_END,
} from './kinds.js'

/**
 * Whether the receiver keeps no reference to the bytes of this message. That is the case if the receiver processes the
 * bytes synchronously, or copies them (only for a message of up to FRAGMENT_BYTES). For all other messages, the decoded
 * message and the values that an application keeps may refer to the received bytes indefinitely.
 * @internal
 */
export function isUsedAtOnce(bytes: Uint8Array): boolean {
  switch (bytes[0]) {
    case RUN_REQUESTS:
    case KIND_ORDERED_REQUESTS:
    case KIND_READS:
    case KIND_APPEND:
    case KIND_APPEND_ACK:
    case KIND_COMMIT:
    case KIND_COMMIT_AT:
      return true
    default:
      return false
  }
}

/** @internal Messages that end in a large, already encoded payload: log records, snapshot chunks or changes. */
export type BulkMessage = AppendMessage | LogChunkMessage | SnapshotChunkMessage | ChangesMessage

/** @internal The trailing payload of a bulk message, or undefined for any other message. */
export function tailOf(message: Message): Uint8Array | undefined {
  switch (message.kind) {
    case 'append':
      return message.record
    case 'logChunk':
      return message.records
    case 'snapshotChunk':
      return message.bytes
    case 'changes':
      return message.changes.buffer.subarray(message.changes.start, message.changes.end)
    default:
      return undefined
  }
}

/**
 * Encodes the head of a bulk message, which is everything except the trailing payload (the tail). A large tail is sent
 * separately after the head, because copying both into one buffer would block the event loop.
 * @internal
 */
export function encodeHead(message: BulkMessage, text: TextPort): Uint8Array {
  switch (message.kind) {
    case 'append':
      return encodeMessage({ ...message, record: EMPTY_BYTES }, text)
    case 'logChunk':
      return encodeMessage({ ...message, records: EMPTY_BYTES }, text)
    case 'snapshotChunk':
      return encodeMessage({ ...message, bytes: EMPTY_BYTES }, text)
    case 'changes':
      return encodeMessage({ ...message, changes: { buffer: EMPTY_BYTES, start: 0, end: 0 } }, text)
  }
}

/** @internal Encodes any message. The caller owns the returned bytes. */
export function encodeMessage(message: Message, text: TextPort): Uint8Array {
  switch (message.kind) {
    case 'requests':
      return encodeRequests(message)
    case 'register':
      return encodeRegister(message)
    case 'skip':
      return encodeSkip(message)
    case 'reads':
      return encodeReads(message)
    case 'replies':
      return encodeReplies(message)
    case 'registered':
      return encodeRegistered(message)
    case 'refused':
      return encodeRefused(message, text)
    case 'readReplies':
      return encodeReadReplies(message)
    case 'watch':
      return encodeWatch(message)
    case 'unwatch':
      return encodeUnwatch(message)
    case 'credit':
      return encodeCredit(message)
    case 'changes':
      return encodeChanges(message)
    case 'watchEnd':
      return encodeWatchEnd(message)
    case 'append':
      return encodeAppend(message)
    case 'appendAck':
      return encodeAppendAck(message)
    case 'commit':
      return encodeCommit(message)
    case 'ping':
    case 'pong':
      return encodePing(message)
    case 'forward':
    case 'forwardedReply':
      return encodeEnvelope(message, encodeMessage(message.message, text), text)
    case 'logChunk':
      return encodeLogChunk(message)
    case 'snapshotChunk':
      return encodeSnapshotChunk(message, text)
    default:
      return encodeControl(message, text)
  }
}

/**
 * Decodes one message that was received on a link of this kind. Throws a DecodeError that describes the problem if the
 * message is malformed.
 * @internal
 */
export function decodeMessage(bytes: Uint8Array, link: LinkKind, text: TextPort): Message {
  const r = new Reader(bytes)
  const kind = r.u8()
  if (kind === KIND_CONTROL) return decodeControl(r.rest(), link, text)
  if (link === 'client-replica') return decodeClientReplica(kind, r, text)
  if (link === 'replica-replica') return decodeReplicaReplica(kind, r, text)
  throw new DecodeError(`message kind ${kind} is not known on a ${link} link`)
}

function decodeClientReplica(kind: number, r: Reader, text: TextPort): Message {
  switch (kind) {
    case RUN_REQUESTS:
      return decodeRequests(r, undefined)
    case KIND_ORDERED_REQUESTS:
      return decodeRequests(r, true)
    case RUN_REGISTER:
      return decodeRegister(r)
    case RUN_SKIP:
      return decodeSkip(r)
    case KIND_READS:
      return decodeReads(r)
    case KIND_REPLIES:
      return decodeReplies(r)
    case KIND_REGISTERED:
      return decodeRegistered(r)
    case KIND_REFUSED:
      return decodeRefused(r, text)
    case KIND_READ_REPLIES:
      return decodeReadReplies(r)
    case KIND_WATCH:
      return decodeWatch(r)
    case KIND_TOPIC_WATCH:
      return { ...decodeWatch(r), topicsOnly: true }
    case KIND_VIEW_WATCH:
      return decodeViewWatch(r)
    case KIND_UNWATCH:
      return decodeUnwatch(r)
    case KIND_CREDIT:
      return decodeCredit(r)
    case KIND_CHANGES:
      return decodeChanges(r)
    case KIND_WATCH_END:
      return decodeWatchEnd(r)
    default:
      throw new DecodeError(`message kind ${kind} is not known between client and replica`)
  }
}

function decodeReplicaReplica(kind: number, r: Reader, text: TextPort): Message {
  switch (kind) {
    case KIND_APPEND:
      return decodeAppend(r)
    case KIND_APPEND_ACK:
      return decodeAppendAck(r)
    case KIND_COMMIT:
      return decodeCommit(r)
    case KIND_COMMIT_AT:
      return decodeCommitAt(r)
    case KIND_PING:
      return decodePing(r)
    case KIND_PONG:
      return decodePong(r)
    case KIND_FORWARD:
      return decodeForward(r, text, decodeClientReplica)
    case KIND_FORWARDED_REPLY:
      return decodeForwardedReply(r, text, decodeClientReplica)
    case KIND_LOG_CHUNK:
      return decodeLogChunk(r)
    case KIND_SNAPSHOT_CHUNK:
    case KIND_VERSIONED_SNAPSHOT_CHUNK:
      return decodeSnapshotChunk(r, text, kind)
    default:
      throw new DecodeError(`message kind ${kind} is not known between replicas`)
  }
}
