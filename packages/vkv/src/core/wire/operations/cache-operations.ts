// The encoding and parsing of client cache operations. A holder is one cache of one client, and holds leases on keys.
//
//   open:   u8 40 · u32 ttlMs                                               returns u53 holder
//   keep:   u8 41 · u53 holder                                              returns u8 status · u53 index
//   lease:  u8 42 · u53 holder · u16 n · key                                returns u8 status · u53 index · u32 restMs · (reply of a get)
//   forget: u8 43 · u53 holder · u16 n · n × (u53 upTo · u16 n · key)       returns u8 1
//   drop:   u8 44 · u53 holder · u53 upTo                                   returns u8 1
//   close:  u8 45 · u53 holder                                              returns u8 1
import { readU32, readU53, Reader, Writer, type Index } from '@coppice/protocol'
import { keyEnd, readU16, writeKey, writeU16 } from '../operation-parts.ts'
import { readFound, type Found } from '../replies/replies.ts'

export const OP_CACHE_OPEN = 40
export const OP_CACHE_KEEP = 41
export const OP_CACHE_LEASE = 42
export const OP_CACHE_FORGET = 43
export const OP_CACHE_DROP = 44
export const OP_CACHE_CLOSE = 45

export function isCacheOperation(kind: number): boolean {
  return kind >= OP_CACHE_OPEN && kind <= OP_CACHE_CLOSE
}

/** The limits of a holder's TTL, in ms. */
export const MIN_HOLDER_TTL_MS = 100
export const MAX_HOLDER_TTL_MS = 60_000
/** The offset of the key in a `lease` operation. */
export const LEASED_KEY_AT = 11
/** Maximum number of keys in one `forget`. */
export const MAX_FORGET = 1_000

/** Status of `keep`: the holder no longer exists. */
export const KEEP_UNKNOWN = 0
/** Status of `keep`: the holder was renewed. */
export const KEEP_DONE = 1
/** Status of `keep`: the client has not released some revoked leases, and must clear its cache and send `drop`. */
export const KEEP_REVOKED = 2

/** Status of `lease`: the holder no longer exists. */
export const LEASE_UNKNOWN = 0
/** Status of `lease`: the value may be served from memory. */
export const LEASE_GRANTED = 1
/** Status of `lease`: the value may be used only once, because a writer is waiting or there are too many leases. */
export const LEASE_REFUSED = 2
/** Status of `lease`: the key cannot be cached, because its value is too large or it is bound to a session. */
export const LEASE_NEVER = 3

/** The `restMs` of a key without a TTL. */
export const NO_END = 0xffff_ffff

/** A lease that a holder releases. */
export interface Forgotten {
  readonly key: Uint8Array
  /**
   * The lease is released only if it was granted at or before this log index. The client passes the index at which the
   * lease was granted or revoked.
   */
  readonly upTo: Index
}

/** Encodes the operation that creates a holder, which expires after `ttlMs` without a keep-alive. */
export function encodeCacheOpen(ttlMs: number): Uint8Array {
  const w = new Writer(5)
  w.u8(OP_CACHE_OPEN)
  w.u32(ttlMs)
  return w.view()
}

/** Encodes the keep-alive of a holder. */
export function encodeCacheKeep(holder: Index): Uint8Array {
  return ofHolder(OP_CACHE_KEEP, holder, 9).view()
}

/** Encodes the operation that reads a key and leases its value to the holder. */
export function encodeCacheLease(holder: Index, key: Uint8Array): Uint8Array {
  const w = ofHolder(OP_CACHE_LEASE, holder, 11 + key.length)
  writeKey(w, key)
  return w.view()
}

/** Encodes the operation that releases the given leases. */
export function encodeCacheForget(holder: Index, keys: readonly Forgotten[]): Uint8Array {
  const w = ofHolder(OP_CACHE_FORGET, holder, 11 + 64 * keys.length)
  writeU16(w, keys.length)
  for (const { key, upTo } of keys) {
    w.u53(upTo)
    writeKey(w, key)
  }
  return w.view()
}

/** Encodes the operation that releases every lease granted at or before `upTo`. */
export function encodeCacheDrop(holder: Index, upTo: Index): Uint8Array {
  const w = ofHolder(OP_CACHE_DROP, holder, 17)
  w.u53(upTo)
  return w.view()
}

/** Encodes the operation that removes a holder and its leases. */
export function encodeCacheClose(holder: Index): Uint8Array {
  return ofHolder(OP_CACHE_CLOSE, holder, 9).view()
}

function ofHolder(kind: number, holder: Index, size: number): Writer {
  const w = new Writer(size)
  w.u8(kind)
  w.u53(holder)
  return w
}

/** Returns why the operation in [start, end) is invalid, or undefined if it is valid. */
export function cacheOperationProblem(b: Uint8Array, start: number, end: number): string | undefined {
  const kind = b[start]!
  if (kind === OP_CACHE_OPEN) {
    if (end - start !== 5) return 'cache open is of the wrong length'
    const ttlMs = readU32(b, start + 1)
    const inRange = ttlMs >= MIN_HOLDER_TTL_MS && ttlMs <= MAX_HOLDER_TTL_MS
    return inRange
      ? undefined
      : `cache open: ttl of ${ttlMs} ms is not between ${MIN_HOLDER_TTL_MS} and ${MAX_HOLDER_TTL_MS}`
  }
  const atHolder = indexProblem(b, start + 1, end, 'cache: holder')
  if (atHolder !== undefined) return atHolder
  let at = start + 9
  if (kind === OP_CACHE_LEASE) {
    const afterKey = keyEnd(b, at, end, 'cache lease: key')
    if (typeof afterKey === 'string') return afterKey
    at = afterKey
  } else if (kind === OP_CACHE_DROP) {
    const problem = indexProblem(b, at, end, 'cache drop: index')
    if (problem !== undefined) return problem
    at += 8
  } else if (kind === OP_CACHE_FORGET) {
    if (at + 2 > end) return 'cache forget is truncated'
    const count = readU16(b, at)
    if (count > MAX_FORGET) return `cache forget has ${count} keys, above the limit of ${MAX_FORGET}`
    at += 2
    for (let i = 0; i < count; i++) {
      const problem = indexProblem(b, at, end, 'cache forget: index')
      if (problem !== undefined) return problem
      const afterKey = keyEnd(b, at + 8, end, 'cache forget: key')
      if (typeof afterKey === 'string') return afterKey
      at = afterKey
    }
  }
  return at === end ? undefined : `cache operation: ${end - at} unexpected trailing bytes`
}

function indexProblem(b: Uint8Array, at: number, end: number, what: string): string | undefined {
  if (at + 8 > end) return `${what} is truncated`
  return readU32(b, at + 4) > 0x1f_ffff ? `${what} is above 2^53` : undefined
}

/** Decodes the ID of a new holder. */
export function decodeCacheOpened(bytes: Uint8Array): Index {
  return readU53(bytes, 0)
}

/** The result of `keep`. */
export interface KeepReply {
  readonly status: number
  readonly index: Index
}

/** Decodes the reply to `keep`. Throws DecodeError if it is malformed. */
export function decodeKeepReply(bytes: Uint8Array): KeepReply {
  const r = new Reader(bytes)
  return { status: r.u8(), index: r.u53() }
}

/** The result of `lease`. */
export interface LeaseReply {
  readonly status: number
  /** The index of the entry that granted the lease. */
  readonly index: Index
  /** The key's remaining TTL in ms, or NO_END if it has none. */
  readonly restMs: number
  readonly found: Found | undefined
}

/** Decodes the reply to `lease`. Throws DecodeError if it is malformed. */
export function decodeLeaseReply(bytes: Uint8Array): LeaseReply {
  const r = new Reader(bytes)
  const status = r.u8()
  const index = r.u53()
  const restMs = r.u32()
  return { status, index, restMs, found: readFound(r) }
}
