// The encoding of vKV replies, and their decoders for clients.
//
//   write:     u8 0 · u53 version · u8 existed  |  u8 1 · u8 guard · u53 fence  |  u8 2 · u8 found · [u53 version · value …]  |  u8 3 · u32 waitMs
//              |  u8 4 (session ended) · u53 session  |  u8 5 (idempotency key reused)  |  u8 6 (full) · u8 limit  |  u8 7 (mergeable)
//              |  u8 8 (undecided) · u8 1 · u53 version · value …
//   repeated update with an idempotency key:  the reply of a write, then u8 has value · [value …]
//   open session:   u8 0 · u53 id  |  u8 6 · u8 limit
//   keep alive:     u8 0 · n × u53 id of a session that has ended
//   end session:    u8 existed
//   acquire:   u8 0 · u53 fence · u8 taken  |  u8 1, 3, 4 · u53 fence  |  u8 2 · u53 fence · u53 place · u53 index
//   renew, release:  u8 done
//   get:       u8 found · [u53 version · value …]
//   entry:     u8 found · [u53 version · u53 ttlMs (0: none) · value …]
//   getMany:   u8 0 · u32 n · n × (u8 found · [u53 version · u32 n · value])  |  u8 1 · u16 guard · u53 fence
//              `entries`, and a range with RANGE_TTL, add a u53 ttlMs after each version
//   count:     u53
//   range:     u8 more · u32 n · n × (u16 n · key · u53 version · u32 n · value)
import { DecodeError, Reader, type Index, type Millis, type Writer } from '@coppice/protocol'

export const WRITE_OK = 0
export const WRITE_FENCED = 1
export const WRITE_MISMATCH = 2
/** Client caches hold leases on the key. Nothing was written, and the client should retry. */
export const WRITE_BLOCKED = 3
/** The session that the key was to be bound to does not exist. */
export const WRITE_SESSION_ENDED = 4
/** The idempotency key was used for another operation. */
export const WRITE_REUSED = 5
/** A limit has been reached. */
export const WRITE_FULL = 6

/** The key has a mergeable value, which only merges and deletes change. */
export const WRITE_MERGEABLE = 7
/** The JSON values of the conditions are too large for the store to compare. Nothing was written. */
export const WRITE_UNDECIDED = 8

/** The limits that WRITE_FULL can report. */
export const FULL_SESSIONS = 0
export const FULL_SESSION_KEYS = 1
export const FULL_IDEMPOTENCY_KEYS = 2
/** The size of the reply to a successful write. */
export const WRITE_OK_BYTES = 10
/** The number of bytes before the value in the reply to a get that found the key. */
export const FOUND_HEAD_BYTES = 9

export const ACQUIRE_OK = 0
/** Another owner holds the lock, and the caller did not ask to queue. */
export const ACQUIRE_BUSY = 1
export const ACQUIRE_QUEUED = 2
/** There are too many waiters. */
export const ACQUIRE_FULL = 3
/** The session with which the caller asked to queue has ended. */
export const ACQUIRE_NO_SESSION = 4

/** The state in which an acquired lock was found: it was free. */
export const TAKEN_FREE = 0
/** The previous holder did not release the lock, so its work may be half done. */
export const TAKEN_EXPIRED = 1
/** This owner already held the lock, and keeps its fencing token. */
export const TAKEN_OWN = 2

/** A stored value. The bytes are a view into the reply. */
export interface Found {
  readonly version: Index
  readonly value: Uint8Array
  /** The key's remaining TTL in ms. Undefined if it has none or the query did not ask for it. */
  readonly ttlMs?: Millis | undefined
}
/** The reply to a write. */
export type WriteReply =
  | {
      readonly kind: 'ok'
      readonly version: Index
      readonly existed: boolean
      /**
       * Set if the write is a retry of an update under an idempotency key: the value that the first attempt wrote. An
       * undefined `value` means that the first attempt deleted the key. It is also set, without a value, for a retry of
       * a condPut that is known as another operation.
       */
      readonly before?: { readonly value: Uint8Array | undefined }
    }
  | { readonly kind: 'sessionEnded'; readonly session: Index }
  | { readonly kind: 'reused' }
  | { readonly kind: 'mergeable' }
  | { readonly kind: 'full'; readonly of: number }
  /**
   * The required lock at position `guard` is no longer held with the given token. `fence` is the lock's current fencing
   * token, or 0 if the lock is free.
   */
  | { readonly kind: 'fenced'; readonly guard: number; readonly fence: Index }
  /** With `isUndecided`, only the bytes are known to differ, and the client must compare the values. */
  | { readonly kind: 'mismatch'; readonly current: Found | undefined; readonly isUndecided?: true }
  /** Caches hold leases on the key. The last of them expires within `waitMs`. */
  | { readonly kind: 'blocked'; readonly waitMs: number }
/** The result of an attempt to acquire a lock. */
export type AcquireReply =
  | { readonly kind: 'acquired'; readonly fence: Index; readonly taken: 'free' | 'expired' | 'own' }
  /**
   * The lock was not acquired. `fence` is the current holder's fencing token, or 0 if the lock is about to be granted
   * to an earlier waiter.
   */
  | { readonly kind: 'busy' | 'full' | 'noSession'; readonly fence: Index }
  /**
   * The owner is waiting in the lock's queue. `place` is the log index at which the owner joined the queue, and `index`
   * is the log index of this request.
   */
  | { readonly kind: 'queued'; readonly fence: Index; readonly place: Index; readonly index: Index }
/** The values in the order of the keys, or a rejection if a guard is broken. */
export type ManyReply =
  | { readonly kind: 'ok'; readonly entries: readonly (Found | undefined)[] }
  | { readonly kind: 'fenced'; readonly guard: number; readonly fence: Index }
/** An entry of a page. The bytes are views into the reply. */
export interface RangeEntry extends Found {
  readonly key: Uint8Array
}
/** A page of a scan. `more` is true if there are entries after it. */
export interface RangeReply {
  readonly more: boolean
  readonly entries: readonly RangeEntry[]
}

/** Encodes the rejection of a write whose session does not exist. */
export function refuseEnded(out: Writer, session: Index): void {
  out.u8(WRITE_SESSION_ENDED)
  out.u53(session)
}

/** Encodes the rejection of a write because the limit `of` has been reached. */
export function refuseFull(out: Writer, of: number): void {
  out.u8(WRITE_FULL)
  out.u8(of)
}

/** Decodes the reply to a write. Throws DecodeError if it is malformed. */
export function decodeWriteReply(bytes: Uint8Array): WriteReply {
  const r = new Reader(bytes)
  const status = r.u8()
  if (status === WRITE_OK) {
    const done = { kind: 'ok', version: r.u53(), existed: r.u8() === 1 } as const
    return r.at === r.end ? done : { ...done, before: { value: r.u8() === 1 ? r.rest() : undefined } }
  }
  if (status === WRITE_FENCED) return { kind: 'fenced', guard: r.u8(), fence: r.u53() }
  if (status === WRITE_MISMATCH) return { kind: 'mismatch', current: readFound(r) }
  if (status === WRITE_UNDECIDED) return { kind: 'mismatch', current: readFound(r), isUndecided: true }
  if (status === WRITE_BLOCKED) return { kind: 'blocked', waitMs: r.u32() }
  if (status === WRITE_SESSION_ENDED) return { kind: 'sessionEnded', session: r.u53() }
  if (status === WRITE_REUSED) return { kind: 'reused' }
  if (status === WRITE_FULL) return { kind: 'full', of: r.u8() }
  if (status === WRITE_MERGEABLE) return { kind: 'mergeable' }
  throw new DecodeError(`the reply to a write has the unknown status ${status}`)
}

/** Decodes the reply to an acquire. Throws DecodeError if it is malformed. */
export function decodeAcquireReply(bytes: Uint8Array): AcquireReply {
  const r = new Reader(bytes)
  const status = r.u8()
  const fence = r.u53()
  switch (status) {
    case ACQUIRE_OK: {
      const taken = r.u8()
      return { kind: 'acquired', fence, taken: taken === TAKEN_FREE ? 'free' : taken === TAKEN_OWN ? 'own' : 'expired' }
    }
    case ACQUIRE_QUEUED:
      return { kind: 'queued', fence, place: r.u53(), index: r.u53() }
    case ACQUIRE_BUSY:
      return { kind: 'busy', fence }
    case ACQUIRE_FULL:
      return { kind: 'full', fence }
    case ACQUIRE_NO_SESSION:
      return { kind: 'noSession', fence }
    default:
      throw new DecodeError(`the reply to a lock request has the unknown status ${status}`)
  }
}

/** Decodes the reply to a renew or release: whether this owner held the lock with this fencing token. */
export function decodeDone(bytes: Uint8Array): boolean {
  return new Reader(bytes).u8() === 1
}

/** Returns the ID of the new session, or undefined if the limit of sessions has been reached. */
export function decodeOpenReply(bytes: Uint8Array): Index | undefined {
  const r = new Reader(bytes)
  return r.u8() === WRITE_OK ? r.u53() : undefined
}

/** Returns the sessions of a keep-alive that had already ended. */
export function decodeKeepAliveReply(bytes: Uint8Array): Index[] {
  const r = new Reader(bytes, 1)
  const ended: Index[] = []
  while (r.at < r.end) ended.push(r.u53())
  return ended
}

/** Decodes the reply to a get, which is undefined for a missing key. Throws DecodeError if it is malformed. */
export function decodeGetReply(bytes: Uint8Array): Found | undefined {
  return readFound(new Reader(bytes))
}

export function readFound(r: Reader): Found | undefined {
  return r.u8() === 0 ? undefined : { version: r.u53(), value: r.rest() }
}

/** Decodes the reply to an entry query. Throws DecodeError if it is malformed. */
export function decodeEntryReply(bytes: Uint8Array): Found | undefined {
  const r = new Reader(bytes)
  return r.u8() === 0 ? undefined : { version: r.u53(), ttlMs: readTtl(r, true), value: r.rest() }
}

/** Reads a remaining TTL if the query asked for `ttls`. Returns undefined if it did not, or the key has none. */
export function readTtl(r: Reader, ttls: boolean): Millis | undefined {
  const endsInMs = ttls ? r.u53() : 0
  return endsInMs === 0 ? undefined : ttlLeft(endsInMs)
}

/**
 * Returns the remaining TTL in ms, at least 1, of a key that expires in `endsInMs`. The store adds one millisecond to
 * each TTL (see `endOf`). This function subtracts it again, so that a client never sees more than the TTL that it asked
 * for.
 */
export function ttlLeft(endsInMs: Millis): Millis {
  return Math.max(1, endsInMs - 1)
}

/** Decodes the reply to a getMany. `ttls` must match the query. Throws DecodeError if it is malformed. */
export function decodeManyReply(bytes: Uint8Array, ttls = false): ManyReply {
  const r = new Reader(bytes)
  if (r.u8() !== 0) {
    const guard = r.u8()
    return { kind: 'fenced', guard: guard | (r.u8() << 8), fence: r.u53() }
  }
  const entries: (Found | undefined)[] = []
  for (let n = r.u32(); n > 0; n--)
    entries.push(r.u8() === 0 ? undefined : { version: r.u53(), ttlMs: readTtl(r, ttls), value: r.bytes() })
  return { kind: 'ok', entries }
}

/** Decodes the reply to a range. `ttls` must match the query. Throws DecodeError if it is malformed. */
export function decodeRangeReply(bytes: Uint8Array, ttls = false): RangeReply {
  const r = new Reader(bytes)
  const more = r.u8() === 1
  const entries: RangeEntry[] = []
  for (let n = r.u32(); n > 0; n--) {
    const keyLength = r.u8() | (r.u8() << 8)
    const at = r.skip(keyLength)
    const key = r.buffer.subarray(at, at + keyLength)
    entries.push({ key, version: r.u53(), ttlMs: readTtl(r, ttls), value: r.bytes() })
  }
  return { more, entries }
}

/** Encodes the length and the bytes that stand for an omitted value: none, or the value's `size` if it is wanted. */
export function writeOmitted(out: Writer, size: number | undefined): void {
  out.u32(size === undefined ? 0 : 4)
  if (size !== undefined) out.u32(size)
}

/** Decodes the number of keys that a count found. */
export function decodeCountReply(bytes: Uint8Array): number {
  return new Reader(bytes).u53()
}

/**
 * Decodes the reply to the renewal that confirms a grant with the token `granted`. Returns the holder's token, which the
 * reply states for a permit, or 0 if the confirmation came too late.
 */
export function decodeConfirmation(bytes: Uint8Array, granted: Index): Index {
  const r = new Reader(bytes)
  if (r.u8() === 0) return 0
  return bytes.length > 1 ? r.u53() : granted
}
