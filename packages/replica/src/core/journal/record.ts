// The layout of a record of the journal (PROTOCOL 7). A record is one change, in the encoding that watchers receive. A
// state machine that keeps a history puts an undo part before the change, which holds what the change replaced.
//
//   record:  u32 n · undo (n bytes; 0 if there is none) · change (protocol's changes.ts)
//   undo:    u8 kind · u8 flags · u8 m · u53 version · u53 time · extension (m bytes) · payload
//
// The state machine defines `kind`, `flags`, the extension and the payload. An undo part of kind 0 says that its topic did
// not exist, and a change of another kind than 0 that follows an undo part removes its topic. The portable format
// (portable.ts) has no extension.
import { changeEnd, changeIndex, readU32, type Index, type Writer } from '@coppice/protocol'

/** The position of a record: the number of bytes that were appended to the journal before it. */
export type Position = number

/** The offsets of the fields of an undo part. Its extension begins at `head`. */
export const UNDO = { kind: 0, flags: 1, extensionLength: 2, version: 3, time: 11, head: 19 } as const

/** In the portable format, the version and the time of an undo part precede the key in a topic. */
export const PORTABLE_UNDO_HEAD_BYTES = UNDO.head - UNDO.version

/** The bytes of a record before its undo part. */
export const RECORD_PREFIX_BYTES = 4

/**
 * Called for each record of a scan. The change is b[start, end), and the undo part is b[undoAt, start), which may be
 * empty. Returning false ends the scan before this record.
 */
export type Visit = (b: Uint8Array, start: number, end: number, index: Index, undoAt: number) => boolean

/** Appends the record to `out` as one change of the same index. The arguments are those of `Visit`. */
export type ChangeForm = (out: Writer, b: Uint8Array, start: number, end: number, undoAt: number) => void

/**
 * Returns the form in which a watcher receives the change at `start`, or undefined to leave it out. The result must be
 * the same at every member. Watchers that get the same function share the encoded change.
 */
export type WatchView = (b: Uint8Array, start: number) => ChangeForm | undefined

/** Returns the offset of the change in the record at `at`. */
export function changeOf(b: Uint8Array, at: number): number {
  return at + RECORD_PREFIX_BYTES + readU32(b, at)
}

/** Visits the records that begin in b[from, to), and returns the offset at which it stopped. */
export function scanRecords(b: Uint8Array, from: number, to: number, visit: Visit): number {
  let at = from
  while (at < to) {
    const start = changeOf(b, at)
    const end = changeEnd(b, start)
    if (!visit(b, start, end, changeIndex(b, start), at + RECORD_PREFIX_BYTES)) break
    at = end
  }
  return at
}

/**
 * Receives the changes that an entry makes, for watchers. A watcher selects changes by stream and topic, and receives
 * every committed change once, in log order. The sink copies the bytes.
 */
export interface ChangeSink {
  /**
   * Reports one change. `stream` (0–255) is a family of topics, and `kind` (0–255) is the type of change; the state
   * machine defines both. `topic` and `payload` are byte ranges, and a watcher receives both.
   */
  change(
    stream: number,
    kind: number,
    topic: Uint8Array,
    topicStart: number,
    topicEnd: number,
    payload: Uint8Array,
    payloadStart: number,
    payloadEnd: number,
  ): void
}
