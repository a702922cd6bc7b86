// Encodes messages. The first byte is the kind. Control messages follow as JSON, data messages in fixed layouts.
import type { AppendMessage, ChangesMessage, RequestsMessage } from '../messages/data.ts'
import type { Message } from '../messages/index.ts'
import type { LogChunkMessage, SnapshotChunkMessage } from '../messages/transfer.ts'
import type { TextPort } from '../contracts/ports.ts'
import { EMPTY_BYTES } from '../encoding/bytes.ts'
import { RUN_REQUESTS } from '../formats/record.ts'
import {
  encodeReadReplies,
  encodeReads,
  encodeRefused,
  encodeRegister,
  encodeRegistered,
  encodeReplies,
  encodeRequests,
  encodeSkip,
} from './clerk-calls.ts'
import { encodeAppend, encodeAppendAck, encodeCommit, encodePing } from './replication.ts'
import { encodeEnvelope } from './forwarding.ts'
import { encodeLogChunk, encodeSnapshotChunk } from './transfers.ts'
import { encodeChanges, encodeCredit, encodeUnwatch, encodeWatch, encodeWatchEnd } from './watches.ts'
import { encodeControl } from './control.ts'
import {
  KIND_APPEND,
  KIND_APPEND_ACK,
  KIND_COMMIT,
  KIND_COMMIT_AT,
  KIND_ORDERED_REQUESTS,
  KIND_READS,
} from './kinds.ts'
import { HAS_SERVER_HALF, wrongDirection } from './directions.ts'

/**
 * Whether the receiver keeps no reference to the bytes of this message. That is the case if the receiver processes the
 * bytes synchronously, or copies them (only for a message of up to FRAGMENT_BYTES). For all other messages, the decoded
 * message and the values that an application keeps may refer to the received bytes indefinitely.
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

/** Messages that end in a large, already encoded payload: log records, snapshot chunks or changes. */
export type BulkMessage = AppendMessage | LogChunkMessage | SnapshotChunkMessage | ChangesMessage

/** The trailing payload of a bulk message, or undefined for any other message. */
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

/** Like `encodeHead`, for requests, whose tail is their operations. It keeps the other messages out of a client's bundle. */
export const encodeRequestsHead = (message: RequestsMessage): Uint8Array => encodeRequests(message, false)

/** Encodes any message. The caller owns the returned bytes. */
export function encodeMessage(message: Message, text: TextPort): Uint8Array {
  switch (message.kind) {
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
      return encodeClientMessage(message, text)
  }
}

/** Encodes a message of a client's link. A bundle that uses only this omits the messages between servers. */
export function encodeClientMessage(message: Message, text: TextPort): Uint8Array {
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
      return HAS_SERVER_HALF ? encodeReplies(message) : wrongDirection()
    case 'registered':
      return HAS_SERVER_HALF ? encodeRegistered(message) : wrongDirection()
    case 'refused':
      return HAS_SERVER_HALF ? encodeRefused(message, text) : wrongDirection()
    case 'readReplies':
      return HAS_SERVER_HALF ? encodeReadReplies(message) : wrongDirection()
    case 'watch':
      return encodeWatch(message)
    case 'unwatch':
      return encodeUnwatch(message)
    case 'credit':
      return encodeCredit(message)
    case 'changes':
      return HAS_SERVER_HALF ? encodeChanges(message) : wrongDirection()
    case 'watchEnd':
      return HAS_SERVER_HALF ? encodeWatchEnd(message) : wrongDirection()
    default:
      return encodeControl(message, text)
  }
}
