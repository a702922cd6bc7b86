// The encoding of replies to historical queries (PROTOCOL 9), and their decoders for clients.
//
//   u8 0 · …  |  u8 1 (not ready: retry)  |  u8 2 · u53 oldest readable index  |  u8 3 · u53 newest index
//   getAt:              state · u53 log time
//   rangeAt:            page of u16 n · key · old state
//   changed:            page of u16 n · key · old state · current state
//   versions:           page of u53 index · u53 its time · state from then on                 newest first
//   indexAgo:           u53 earliest possible index · [u53 latest possible · u53 latest likely]
//   page:               u53 log time · u32 n · n × … · u8 more · [key to continue after …]
//   state:              u8 kind · [u53 version · u32 n · value · [u53 expiry · u53 session · u8 alive | u32 typeVersion · u16 n · type · [u16 n · rule]]]
import { copyOf, DecodeError, EMPTY_BYTES, Reader, type Index, type Millis } from '@coppice/protocol'

export const PAST_OK = 0
export const PAST_LOOKING = 1
/** The history no longer reaches back to the requested index. */
export const PAST_GONE = 2
/** The log has not reached the requested index yet. */
export const PAST_AHEAD = 3

/** The kinds of a key's state. */
export const KEY_MISSING = 0
export const KEY_PLAIN = 1
/** A key with a TTL, a session, or both. */
export const KEY_LASTING = 2
export const KEY_MERGEABLE = 3
/** A mergeable key, encoded together with its rule. A reply has this kind only if its query has RANGE_RULES. */
export const KEY_WITH_RULE = 4

/** The type and the rule of a mergeable key, as UTF-8. The rule is empty if there is none. */
export interface EncodedKind {
  readonly type: Uint8Array
  readonly typeVersion: number
  readonly rule: Uint8Array
}

/** The fields of a merge that create a mergeable key again. */
export interface MergeableKind {
  readonly type: string
  readonly typeVersion: number
  readonly accept?: string | undefined
}

export function mergeableKind(
  { type, typeVersion, rule }: EncodedKind,
  decode: (name: Uint8Array) => string,
): MergeableKind {
  return { type: decode(type), typeVersion, ...(rule.length > 0 && { accept: decode(rule) }) }
}

/** A past or current state of a key. The byte arrays are views into the reply. */
export interface PastState {
  readonly version: Index
  readonly value: Uint8Array
  /** The log time at which the key's TTL runs out, or undefined if it has none. */
  readonly expiry?: Millis | undefined
  readonly session?: { readonly id: Index; readonly lives: boolean } | undefined
  /** The type of a mergeable value. */
  readonly merged?: EncodedKind | undefined
}

/** Decodes a key's state, or returns undefined if the key is missing. Throws DecodeError on malformed input. */
export function readState(r: Reader): PastState | undefined {
  const kind = r.u8()
  if (kind === KEY_MISSING) return undefined
  const state = { version: r.u53(), value: r.bytes() }
  if (kind === KEY_LASTING) {
    const expiry = r.u53()
    const id = r.u53()
    const lives = r.u8() === 1
    return { ...state, expiry: expiry === 0 ? undefined : expiry, session: id === 0 ? undefined : { id, lives } }
  }
  if (kind === KEY_PLAIN) return state
  const named = { typeVersion: r.u32(), type: readKey(r) }
  return { ...state, merged: { ...named, rule: kind === KEY_WITH_RULE ? readKey(r) : EMPTY_BYTES } }
}

export function readKey(r: Reader): Uint8Array {
  const length = r.u8() | (r.u8() << 8)
  const at = r.skip(length)
  return r.buffer.subarray(at, at + length)
}

/** One page of a historical query. */
export interface PastPage<T> {
  /** A lower bound of the current log time. */
  readonly now: Millis
  readonly entries: readonly T[]
  /** The next page starts after this key. Undefined on the last page. */
  readonly next: Uint8Array | undefined
}

/** Decodes a page, passing the log time to `readEntry`. Throws DecodeError on malformed input. */
export function readPage<T>(r: Reader, readEntry: (now: Millis) => T): PastPage<T> {
  const now = r.u53()
  const entries: T[] = []
  for (let n = r.u32(); n > 0; n--) entries.push(readEntry(now))
  return { now, entries, next: r.u8() === 1 ? copyOf(r.rest()) : undefined }
}

/** The status of a historical query. With `ok`, the reader is positioned at the start of the result. */
export type PastStatus =
  | { readonly kind: 'ok'; readonly r: Reader }
  | { readonly kind: 'looking'; readonly pauseMs?: number }
  | { readonly kind: 'gone' | 'ahead'; readonly index: Index }

/** Decodes the status of a historical query. Throws DecodeError if it is malformed. */
export function decodePastStatus(bytes: Uint8Array): PastStatus {
  const r = new Reader(bytes)
  const status = r.u8()
  if (status === PAST_OK) return { kind: 'ok', r }
  if (status === PAST_LOOKING) return r.at < r.end ? { kind: 'looking', pauseMs: r.u8() } : { kind: 'looking' }
  if (status === PAST_GONE || status === PAST_AHEAD)
    return { kind: status === PAST_GONE ? 'gone' : 'ahead', index: r.u53() }
  throw new DecodeError(`unknown status ${status} in the reply to a history query`)
}

/** A reader whose search has no place yet pauses for this many ms. The number follows the status as a u8. */
export const QUEUED_PAUSE_MS = 100
