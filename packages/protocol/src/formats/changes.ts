// The encoding of changes, in a replica's journal and in messages to watchers. Changes are concatenated, each as
//
//   u32 length of what follows · u53 index · u8 stream · u8 kind · u32 length of the topic · topic · payload
import { DecodeError, readU32, readU53, writeU32, writeU53 } from '../encoding/bytes.ts'
import type { Index } from '../cluster/ids.ts'
import { MAX_TOPIC_BYTES } from '../cluster/limits.ts'

/** Bytes of a change before its topic. */
export const CHANGE_HEADER_BYTES = 4 + 8 + 1 + 1 + 4

/**
 * One effect of a log entry, such as a write to a key, in the form in which the state machine reports it to watchers.
 */
export interface Change {
  /** The index of the entry that made the change. One entry may make several. */
  readonly index: Index
  /** The stream of the change, from 0 to 255. A stream is a family of related topics. */
  readonly stream: number
  /** 0–255, the kind of change, as defined by the state machine. */
  readonly kind: number
  readonly topic: Uint8Array
  readonly payload: Uint8Array
  /**
   * The size of the change for flow control, in bytes. The change counts against the watch's window until the watcher
   * has consumed the change.
   */
  readonly size: number
}

/** Writes a change's header at `at`; topic and payload follow it. */
export function writeChangeHeader(
  b: Uint8Array,
  at: number,
  index: Index,
  stream: number,
  kind: number,
  topicBytes: number,
  payloadBytes: number,
): void {
  writeU32(b, at, CHANGE_HEADER_BYTES - 4 + topicBytes + payloadBytes)
  writeU53(b, at + 4, index)
  b[at + 12] = stream
  b[at + 13] = kind
  writeU32(b, at + 14, topicBytes)
}

/** The end offset of the change at `at`. */
export function changeEnd(b: Uint8Array, at: number): number {
  return at + 4 + readU32(b, at)
}
/** Index of the entry that made the change at `at`. */
export function changeIndex(b: Uint8Array, at: number): Index {
  return readU53(b, at + 4)
}
/** The stream of the change at `at`. */
export function changeStream(b: Uint8Array, at: number): number {
  return b[at + 12]!
}
/** The kind of the change at `at`. */
export function changeKind(b: Uint8Array, at: number): number {
  return b[at + 13]!
}
/** The offset at which the topic ends and the payload begins. The topic begins CHANGE_HEADER_BYTES after `at`. */
export function changeTopicEnd(b: Uint8Array, at: number): number {
  return at + CHANGE_HEADER_BYTES + readU32(b, at + 14)
}

/** Checks that [start, end) is a sequence of whole changes in the order of their indexes. */
export function checkChanges(b: Uint8Array, start: number, end: number): void {
  let last = 0
  for (let at = start; at < end;) {
    if (at + CHANGE_HEADER_BYTES > end) throw new DecodeError('a change is truncated')
    const to = changeEnd(b, at)
    const topicBytes = readU32(b, at + 14)
    if (to > end || topicBytes > MAX_TOPIC_BYTES || at + CHANGE_HEADER_BYTES + topicBytes > to)
      throw new DecodeError('a change is longer than its message')
    const index = changeIndex(b, at)
    if (index < last) throw new DecodeError(`changes are out of order: entry ${index} follows entry ${last}`)
    last = index
    at = to
  }
}

/**
 * Decodes the changes in [start, end) of `b`, which must have passed `checkChanges`. Topics and payloads are views of
 * `b`.
 */
export function readChanges(b: Uint8Array, start: number, end: number): Change[] {
  const changes: Change[] = []
  for (let at = start; at < end;) {
    const to = changeEnd(b, at)
    const topicEnd = changeTopicEnd(b, at)
    changes.push({
      index: changeIndex(b, at),
      stream: changeStream(b, at),
      kind: changeKind(b, at),
      topic: b.subarray(at + CHANGE_HEADER_BYTES, topicEnd),
      payload: b.subarray(topicEnd, to),
      size: to - at,
    })
    at = to
  }
  return changes
}
