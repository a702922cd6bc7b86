// The log record: one batch of entries, byte for byte the same on the wire, in every log and in
// every transfer (PROTOCOL 5, 7).
//
//   u32 length of what follows · u32 crc32 of what follows it · u32 epoch · u53 firstIndex · u32 entries · u53 elapsedMs · runs …
//
// Only whole records are appended, shipped or truncated, and an epoch starts at a record boundary; so
// every prefix that two logs share ends at a record boundary. A run is what one sender put into one
// frame; its bytes are copied from that frame unchanged:
//
//   u8 1 (requests) · u53 clerkId · u53 firstRequestId · u53 firstIncomplete · u32 count · u32 bytes · count × (u32 length · operation)
//   u8 2 (register) · 16 bytes nonce                                                  one entry; its index is the clerkId
//   u8 3 (skip)     · u53 clerkId · u53 from · u53 to (inclusive) · u53 firstIncomplete      one entry
//   u8 4 (touch)    · u32 n · n × u53 clerkId                                         one entry
//   u8 5 (barrier)                                                                    one entry; changes nothing
//   u8 6 (expire)   · u32 n · n × u53 clerkId                                         one entry; the primary found them idle by log time
//   u8 7 (tick)                                                                       one entry; the state machine learns the log's time
//   u8 8 (switch)   · u32 bytes · name of a version                                   one entry; the group uses that version from here on
//   u8 9 (tokens)   · u32 bytes · change of the tokens, JSON                          one entry, the first of its record; since log format 3
//   u8 10 (bind)    · u53 clerkId · u53 token                                         one entry; binds the clerk to that token, 0 for none; since log format 3
//   u8 11 (abort)   · u53 index · u32 bytes · bytes                                   no entry; a command of this record fails by the primary's decision; since log format 5
//   u8 12 (outcomes) · u8 isContinued · u32 bytes · bytes                             no entry; what the entries did on the primary; since log format 7
//   u8 13 (trouble) · u53 stalledAt                                                   one entry; a tick that records trouble; since vkv/10
//   u8 14 (short trouble) · u53 stalledAt · u8 isFailover                             one entry; the same for short trouble; since vkv/11
//
// The first log format has the kinds up to 7. A switch is written once all members support its version
// (version-switch.ts), and determines what later records may contain: a newer kind belongs to a
// newer log format (versions.ts), and is written only after the group has switched to that format.
import { DecodeError, type Reader, readU32, readU53, writeU32, writeU53 } from '../encoding/bytes.ts'
import type { ClerkId, Epoch, Index, Millis, RequestId } from '../cluster/ids.ts'

/** The kind byte of a run (a section of a log record) that holds consecutive requests of one client session. */
export const RUN_REQUESTS = 1
/**
 * The kind byte of a run (a section of a log record) that registers a client session. The index of the entry becomes
 * the session's clerkId.
 */
export const RUN_REGISTER = 2
/** The kind byte of a run (a section of a log record) that lists requests which the client will not send again. */
export const RUN_SKIP = 3
/** The kind byte of a run (a section of a log record) that keeps the listed client sessions from expiring. */
export const RUN_TOUCH = 4
/** The kind byte of a run (a section of a log record) that holds a barrier, which is an entry that changes nothing. */
export const RUN_BARRIER = 5
/** The kind byte of a run (a section of a log record) that removes idle client sessions. */
export const RUN_EXPIRE = 6
/** The kind byte of a run (a section of a log record) that passes the log's time to the state machine. */
export const RUN_TICK = 7

/** The kind byte of a run (a section of a log record) that switches the group to another state machine version. */
export const RUN_SWITCH = 8

/**
 * The kind byte of a run (a section of a log record) that changes the access tokens. This run is always the first in
 * its record, so that a receiver finds the change without parsing the other runs.
 */
export const RUN_TOKENS = 9
/** The kind byte of a run (a section of a log record) that binds a client session to an access token. */
export const RUN_BIND = 10
/**
 * The kind byte of a run (a section of a log record) that marks a command in the same record as aborted by the primary.
 * This run occupies no log index.
 */
export const RUN_ABORT = 11
/**
 * The kind byte of a run (a section of a log record) that holds the outcomes of the record's entries, and occupies no
 * log index. A record that begins with this run continues the outcomes of the previous record.
 */
export const RUN_OUTCOMES = 12
/** The kind byte of a tick that also records the cluster's own trouble (PROTOCOL 6, rule G1). */
export const RUN_TROUBLE = 13
/** The kind byte of a tick that records short trouble. */
export const RUN_SHORT_TROUBLE = 14
/** Trouble of the cluster that does not restart the TTL of every holder: the failure of a primary, or any other delay. */
export type ShortTrouble = 'failover' | 'delay'

/** The size of a log record's header, in bytes. */
export const RECORD_HEADER_BYTES = 4 + 4 + 4 + 8 + 4 + 8
const CRC_FROM = 8
/** Bytes of a registration's nonce. */
export const NONCE_BYTES = 16

/** The header of a log record, which is a batch of consecutive entries. */
export interface RecordHeader {
  readonly epoch: Epoch
  readonly firstIndex: Index
  /** Number of entries; the record holds [firstIndex, firstIndex + entries). */
  readonly entries: number
  /**
   * The log's time when the primary began the record, in ms since the group's first entry. The value is never less than
   * in the previous record.
   */
  readonly elapsedMs: Millis
}

/** The CRC-32 of a range of bytes, as zlib computes it. */
export type Crc32 = (bytes: Uint8Array, start: number, end: number) => number

/**
 * Fills in the header of a log record. The record's body must already be in place, starting at offset
 * RECORD_HEADER_BYTES.
 */
export function sealRecord(record: Uint8Array, header: RecordHeader, crc32: Crc32): void {
  writeU32(record, 0, record.length - 4)
  writeU32(record, 8, header.epoch)
  writeU53(record, 12, header.firstIndex)
  writeU32(record, 20, header.entries)
  writeU53(record, 24, header.elapsedMs)
  writeU32(record, 4, crc32(record, CRC_FROM, record.length))
}

/** Reads and checks a record's header. Throws DecodeError if the record is truncated or its checksum is wrong. */
export function openRecord(record: Uint8Array, crc32: Crc32): RecordHeader {
  if (record.length < RECORD_HEADER_BYTES) throw new DecodeError('the log record is shorter than its header')
  if (readU32(record, 0) !== record.length - 4)
    throw new DecodeError('the length field of the log record does not match its size')
  if (readU32(record, 4) !== crc32(record, CRC_FROM, record.length))
    throw new DecodeError('the CRC of the log record does not match')
  return readRecordHeader(record)
}

/** Reads a header that was checked before. */
export function readRecordHeader(record: Uint8Array): RecordHeader {
  return {
    epoch: readU32(record, 8),
    firstIndex: readU53(record, 12),
    entries: readU32(record, 20),
    elapsedMs: readU53(record, 24),
  }
}

/**
 * A run: one section of a log record, holding either consecutive requests of one client or one control entry. For
 * requests, the operations are at [opsStart, opsEnd) of the record's bytes, as count × (u32 length · operation).
 */
export type Run =
  | {
      readonly kind: 'requests'
      readonly clerkId: ClerkId
      readonly firstRequestId: RequestId
      readonly firstIncomplete: RequestId
      readonly count: number
      readonly opsStart: number
      readonly opsEnd: number
    }
  | { readonly kind: 'register'; readonly nonceStart: number }
  | {
      readonly kind: 'skip'
      readonly clerkId: ClerkId
      readonly from: RequestId
      readonly to: RequestId
      readonly firstIncomplete: RequestId
    }
  | { readonly kind: 'touch' | 'expire'; readonly clerkIds: readonly ClerkId[] }
  | { readonly kind: 'barrier' | 'tick'; readonly stalledAt?: number; readonly short?: ShortTrouble }
  /** The version's name is utf8 in [nameStart, nameEnd) of the record's bytes. */
  | { readonly kind: 'switch'; readonly nameStart: number; readonly nameEnd: number }
  /** The change is utf8 in [start, end) of the record's bytes. */
  | { readonly kind: 'tokens'; readonly start: number; readonly end: number }
  | { readonly kind: 'bind'; readonly clerkId: ClerkId; readonly token: Index }
  /** The state machine's description of the abort is in [start, end) of the record's bytes. */
  | { readonly kind: 'abort'; readonly index: Index; readonly start: number; readonly end: number }
  | { readonly kind: 'outcomes'; readonly isContinued: boolean; readonly bytes: Uint8Array }

type RequestsRun = Extract<Run, { kind: 'requests' }>

/** The size of a run of requests without its operations. A client's message has the same layout. */
export const REQUESTS_HEAD_BYTES = 1 + 8 + 8 + 8 + 4 + 4

/** Writes the head of a run of requests at `at`. `opsBytes` is the size of the operations that follow. */
export function writeRequestsHead(
  b: Uint8Array,
  at: number,
  kind: number,
  run: Pick<RequestsRun, 'clerkId' | 'firstRequestId' | 'firstIncomplete' | 'count'>,
  opsBytes: number,
): void {
  b[at] = kind
  writeU53(b, at + 1, run.clerkId)
  writeU53(b, at + 9, run.firstRequestId)
  writeU53(b, at + 17, run.firstIncomplete)
  writeU32(b, at + 25, run.count)
  writeU32(b, at + 29, opsBytes)
}

/** Reads a run of requests, whose kind byte has been read. */
export function readRequests(r: Reader): RequestsRun {
  const b = r.buffer
  const at = r.skip(REQUESTS_HEAD_BYTES - 1) - 1
  const opsStart = r.skip(readU32(b, at + 29))
  return {
    kind: 'requests',
    clerkId: readU53(b, at + 1),
    firstRequestId: readU53(b, at + 9),
    firstIncomplete: readU53(b, at + 17),
    count: readU32(b, at + 25),
    opsStart,
    opsEnd: r.at,
  }
}

/** Reads the run (one section of a log record) at the reader's current position. */
export function readRun(r: Reader): Run {
  const kind = r.u8()
  switch (kind) {
    case RUN_REQUESTS:
      return readRequests(r)
    case RUN_REGISTER:
      return { kind: 'register', nonceStart: r.skip(NONCE_BYTES) }
    case RUN_SKIP:
      return { kind: 'skip', clerkId: r.u53(), from: r.u53(), to: r.u53(), firstIncomplete: r.u53() }
    case RUN_TOUCH:
    case RUN_EXPIRE: {
      const n = r.u32()
      const clerkIds: ClerkId[] = []
      for (let i = 0; i < n; i++) clerkIds.push(r.u53())
      return { kind: kind === RUN_TOUCH ? 'touch' : 'expire', clerkIds }
    }
    case RUN_BARRIER:
      return { kind: 'barrier' }
    case RUN_TICK:
      return { kind: 'tick' }
    case RUN_TROUBLE:
      return { kind: 'tick', stalledAt: r.u53() }
    case RUN_SHORT_TROUBLE:
      return { kind: 'tick', stalledAt: r.u53(), short: r.u8() === 1 ? 'failover' : 'delay' }
    case RUN_SWITCH: {
      const bytes = r.u32()
      const nameStart = r.skip(bytes)
      return { kind: 'switch', nameStart, nameEnd: nameStart + bytes }
    }
    case RUN_TOKENS: {
      const bytes = r.u32()
      const start = r.skip(bytes)
      return { kind: 'tokens', start, end: start + bytes }
    }
    case RUN_BIND:
      return { kind: 'bind', clerkId: r.u53(), token: r.u53() }
    case RUN_ABORT: {
      const index = r.u53()
      const bytes = r.u32()
      const start = r.skip(bytes)
      return { kind: 'abort', index, start, end: start + bytes }
    }
    case RUN_OUTCOMES:
      return { kind: 'outcomes', isContinued: r.u8() === 1, bytes: r.bytes() }
    default:
      throw new DecodeError(`the log record contains a run of unknown kind ${kind}`)
  }
}

/** The number of log entries, and thus of indexes, that a run (one section of a log record) occupies. */
export function entriesOf(run: Run): number {
  return run.kind === 'requests' ? run.count : run.kind === 'abort' || run.kind === 'outcomes' ? 0 : 1
}

/** Checks that [start, end) is exactly `count` × (u32 length · operation), each at most `maxBytes`. */
export function checkOps(buffer: Uint8Array, start: number, end: number, count: number, maxBytes: number): void {
  let at = start
  for (let i = 0; i < count; i++) {
    if (at + 4 > end) throw new DecodeError('an operation extends past the end of its run in the log record')
    const n = readU32(buffer, at)
    if (n > maxBytes) throw new DecodeError(`operation of ${n} bytes is above the limit of ${maxBytes}`)
    at += 4 + n
  }
  if (at !== end) throw new DecodeError('the length of a run in the log record does not match its operations')
}
