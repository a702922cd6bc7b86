// The encoding of vKV operations (PROTOCOL 9), and the parser that validation and apply share.
//
//   put, delete, condPut:  u8 kind · u8 flags · u8 n · n × guard · u16 n · key · [u53 ifVersion] · [u53 ttlMs] · [u53 session] ·
//                          [u32 n · expected] · [next …]                with FLAG_KEEP the key keeps its expiry time
//   acquire, permit:       u8 kind · u16 n · name · u8 n · owner · u53 session · u32 ttlMs · u8 has · [value …]
//   renew:                 u8 kind · u16 n · name · u8 n · owner · u53 fence · u32 ttlMs · u8 has · [value …]
//   release:               u8 kind · u16 n · name · u8 n · owner · u53 fence · u53 session
//
// See operation-parts.ts for guards, txn-operations.ts for transactions, session-operations.ts for sessions and
// idempotency.ts for idempotency keys. A value extends to the end of the operation. A flag distinguishes an absent
// value from an empty one.
import { MAX_TTL_MS, MAX_VALUE_BYTES, readU32, readU53, messageWriter, type Index } from '@coppice/protocol'
import { cacheOperationProblem, isCacheOperation } from './cache-operations.ts'
import { OP_DELETE_RANGE, ParsedDeleteRange } from './delete-range.ts'
import { isEtcdOperation, OP_ETCD_ENABLE, parseEtcdRequest, type EtcdRequest } from '../etcd/requests.ts'
import { OP_EXPIRE, parseExpire } from './expire.ts'
import { OP_ONCE, parseOnce } from './idempotency.ts'
import { OP_INCREMENT, parseIncrement } from './increment.ts'
import { OP_MERGE, ParsedMerge } from './merge-operations.ts'
import { guardsEnd, keyEnd, writeGuard, writeKey, type Guard } from '../operation-parts.ts'
import { parsePermit } from './permit-names.ts'
import { byteName } from '../byte-name.ts'
import { OP_PURGE_HISTORY, purgeHistoryProblem } from './purge-history.ts'
import { OP_CLEAR_QUEUE, OP_LIMIT_QUEUE, queueOperationProblem } from '../queues/queue-operations.ts'
import { isExtendedWork, OP_WORK, workProblem } from '../queues/work.ts'
import { OP_SET_QUOTA, setQuotaProblem } from '../quotas.ts'
import { OP_REVOKE_LEASES, revokeLeasesProblem } from './revoke-leases.ts'
import { isSessionOperation, OP_OPEN_WORKER_SESSION, parseSessionOperation } from './session-operations.ts'
import { SINCE_EXPIRE, SINCE_FIRST, SINCE_JOB_RULES, SINCE_QUEUES } from '../since.ts'
import { KEPT_TTL } from './step-cursor.ts'
import { AS_JSON, OP_TXN, OP_TXN_TIMED, ParsedTxn } from './txn-operations.ts'
import { wholeNumber } from '../whole-number.ts'

export const OP_PUT = 1
export const OP_DELETE = 2
export const OP_COND_PUT = 3
export const OP_ACQUIRE = 4
export const OP_RENEW = 5
export const OP_RELEASE = 6
/** Like OP_ACQUIRE, for the lock of a semaphore's permit. The store grants it only if the semaphore has room. */
export const OP_ACQUIRE_PERMIT = 7
const OP_NAMES = ['', 'put', 'delete', 'condPut', 'acquire', 'renew', 'release', 'permit']

const FLAG_IF_VERSION = 1
const FLAG_EXPECTED = 2
const FLAG_NEXT = 4
const FLAG_TTL = 8
const FLAG_SESSION = 16
const FLAG_KEEP = 32
/** The expected value is a pattern (value-pattern.ts). */
export const FLAG_PATTERN = 64
/** How the expected value is compared, if not by its bytes. At most one of these may be set. */
const COMPARISON_FLAGS = FLAG_PATTERN | AS_JSON

export const MAX_OWNER_BYTES = 64
/** Maximum size of the value that a lock's holder publishes. */
export const MAX_LOCK_VALUE_BYTES = 1_024

/** The conditions of a write. If one does not hold, the reply identifies it. */
export interface WriteConditions {
  /** The version that the key must have. With 0, the key must be missing. */
  readonly ifVersion?: Index | undefined
  readonly guards?: readonly Guard[] | undefined
}
/** Determines when a written key expires. A write removes any TTL or session that it does not specify. */
export interface Lifetime {
  /** The TTL in milliseconds of log time, a positive integer. */
  readonly ttlMs?: number | undefined
  /** Keeps the key's expiry time, and also its session unless `session` is given. Cannot be combined with `ttlMs`. */
  readonly keep?: boolean | undefined
  /** The ID of the session with which the key expires. */
  readonly session?: Index | undefined
}

/** Encodes the operation that writes a value. */
export function encodePut(
  key: Uint8Array,
  value: Uint8Array,
  conditions: WriteConditions = {},
  lifetime?: Lifetime,
): Uint8Array {
  return encodeWrite(OP_PUT, key, conditions, undefined, value, lifetime)
}

/** The number of bytes before the key in an unconditional put. */
export const PUT_HEAD_BYTES = 5

export function writePutHead(b: Uint8Array, at: number, keyBytes: number): void {
  b[at] = OP_PUT
  b[at + 1] = FLAG_NEXT
  b[at + 2] = 0
  b[at + 3] = keyBytes
  b[at + 4] = keyBytes >>> 8
}

/** Encodes the operation that deletes a key. */
export function encodeDelete(key: Uint8Array, conditions: WriteConditions = {}): Uint8Array {
  return encodeWrite(OP_DELETE, key, conditions, undefined, undefined)
}

/** Encodes a compare-and-swap. An undefined `expected` requires a missing key, and an undefined `next` deletes it. */
export function encodeCondPut(
  key: Uint8Array,
  expected: Uint8Array | undefined,
  next: Uint8Array | undefined,
  guards?: readonly Guard[],
  lifetime?: Lifetime,
): Uint8Array {
  return encodeWrite(OP_COND_PUT, key, { guards }, expected, next, lifetime)
}

function encodeWrite(
  kind: number,
  key: Uint8Array,
  conditions: WriteConditions,
  expected: Uint8Array | undefined,
  next: Uint8Array | undefined,
  lifetime: Lifetime = {},
): Uint8Array {
  const guards = conditions.guards ?? []
  // A delete has no lifetime.
  const { ttlMs, session, keep }: Lifetime = next === undefined ? {} : lifetime
  let size = 3 + 2 + key.length + 24 + 4 + (expected?.length ?? 0) + (next?.length ?? 0)
  for (const guard of guards) size += 10 + guard.lock.length
  const w = messageWriter(size)
  w.u8(kind)
  w.u8(
    (conditions.ifVersion === undefined ? 0 : FLAG_IF_VERSION) |
      (expected === undefined ? 0 : FLAG_EXPECTED) |
      (next === undefined ? 0 : FLAG_NEXT) |
      (ttlMs === undefined ? 0 : FLAG_TTL) |
      (session === undefined ? 0 : FLAG_SESSION) |
      (keep === true ? FLAG_KEEP : 0),
  )
  w.u8(guards.length)
  for (const guard of guards) writeGuard(w, guard)
  writeKey(w, key)
  if (conditions.ifVersion !== undefined) w.u53(conditions.ifVersion)
  if (ttlMs !== undefined) w.u53(ttlMs)
  if (session !== undefined) w.u53(session)
  if (expected !== undefined) w.bytes(expected)
  if (next !== undefined) w.raw(next)
  return w.view()
}

/**
 * A parsed operation, as positions in its buffer. Instances are reused, so that parsing allocates nothing. Fields that
 * do not belong to the operation's kind keep their previous values. This class parses only the plain writes of keys, so
 * that a client's bundle does not contain the other parsers.
 */
export class ParsedWrite {
  kind = 0
  /** The key, or the lock's name. For those of queues, OP_REVOKE_LEASES and OP_PURGE_HISTORY, `keyStart` is the start of the operation. */
  keyStart = 0
  keyEnd = 0
  guards = 0
  guardsAt = 0
  /** The expected version, or -1 if there is no such condition. */
  ifVersion: Index = -1
  hasExpected = false
  isPattern = false
  /** Whether the condPut or the transaction has a condition that compares JSON. */
  comparesJson = false
  expectedStart = 0
  expectedEnd = 0
  hasNext = false
  nextStart = 0
  nextEnd = 0
  ownerStart = 0
  ownerEnd = 0
  fence: Index = 0
  /** The TTL of a lock, a session or a written key. For a key, 0 means none and KEPT_TTL keeps the current one. */
  ttlMs = 0
  /** The amount of an increment. */
  by = 0
  /** The state machine version that the group needs to admit the operation (since.ts). */
  since = SINCE_FIRST
  /** The session to end, or the session to which a written key or a lock waiter is bound. It is 0 if there is none. */
  session: Index = 0
  /** The reason for ending a session. */
  why = 0
  /** The number and the offset of the session IDs in a keep-alive. */
  ids = 0
  idsAt = 0
  /** The range of the idempotency key, which is empty if there is none. */
  onceStart = 0
  onceEnd = 0
  /** How long the reply is stored under the idempotency key, in ms. */
  keepMs = 0
  /**
   * True if the operation is an update (a read-modify-write) with an idempotency key. A retry counts as the same
   * operation even if it writes a different value.
   */
  anyValue = false
  /** The start of the operation without its idempotency header. */
  innerStart = 0
  /** The range of the operation by which a repetition is recognized. */
  knownStart = 0
  knownEnd = 0
  /** The fields of a transaction. */
  readonly txn = new ParsedTxn()

  /** Parses [start, end). Returns a message if the operation is invalid. */
  parse(b: Uint8Array, start: number, end: number): string | undefined {
    if (start >= end) return 'operation is empty'
    this.onceStart = 0
    this.onceEnd = 0
    if (b[start] === OP_ONCE) {
      const inner = parseOnce(this, b, start, end)
      if (typeof inner === 'string') return inner
      if (this.knownStart < inner) return this.parseKnownAs(b, end)
      start = inner
    }
    this.kind = b[start]!
    this.since = SINCE_FIRST
    this.comparesJson = false
    switch (this.kind) {
      case OP_PUT:
      case OP_DELETE:
      case OP_COND_PUT:
        return this.#parseWrite(b, start, end)
      case OP_TXN:
      case OP_TXN_TIMED: {
        const problem = this.txn.parse(b, start, end)
        this.since = this.txn.since
        this.comparesJson = this.txn.comparesJson
        return problem
      }
      case OP_INCREMENT:
        return parseIncrement(this, b, start, end)
      case OP_EXPIRE:
        this.since = SINCE_EXPIRE
        return parseExpire(this, b, start, end)
      default:
        return this.parseOther(b, start, end)
    }
  }

  /** Parses the operation that runs, if it is known as another one. */
  protected parseKnownAs(b: Uint8Array, end: number): string | undefined {
    return this.parse(b, this.innerStart, end)
  }

  protected parseOther(_b: Uint8Array, _start: number, _end: number): string | undefined {
    return `operation ${this.kind} is not a write of keys`
  }

  #parseWrite(b: Uint8Array, start: number, end: number): string | undefined {
    const name = OP_NAMES[this.kind]!
    if (start + 3 > end) return `${name} is truncated`
    const flags = b[start + 1]!
    const comparison = flags & COMPARISON_FLAGS
    if (comparison === COMPARISON_FLAGS || (comparison !== 0 && (flags & FLAG_EXPECTED) === 0))
      return `${name} has unknown flags ${flags}`
    this.guards = b[start + 2]!
    this.guardsAt = start + 3
    let at = start + 3
    if (this.guards > 0) {
      const after = guardsEnd(b, at, end, this.guards, name)
      if (typeof after === 'string') return after
      at = after
    }
    const afterKey = keyEnd(b, at, end, `${name}: key`)
    if (typeof afterKey === 'string') return afterKey
    this.keyStart = at + 2
    this.keyEnd = afterKey
    at = afterKey
    this.ifVersion = -1
    if ((flags & FLAG_IF_VERSION) !== 0) {
      // Reject `ifVersion` in a condPut, which already compares the value. A second condition would need a second kind
      // of reply.
      if (this.kind === OP_COND_PUT) return 'condPut: ifVersion is not allowed in this operation'
      if (at + 8 > end) return `${name}: ifVersion is truncated`
      if (readU32(b, at + 4) > 0x1f_ffff) return `${name}: ifVersion is above 2^53`
      this.ifVersion = readU53(b, at)
      at += 8
    }
    this.ttlMs = 0
    this.session = 0
    if ((flags & (FLAG_TTL | FLAG_SESSION | FLAG_KEEP)) !== 0) {
      const after = this.#parseLifetime(b, at, end, flags)
      if (typeof after === 'string') return `${name}: ${after}`
      at = after
    }
    this.hasExpected = (flags & FLAG_EXPECTED) !== 0
    if (this.hasExpected) {
      if (this.kind !== OP_COND_PUT) return `${name}: an expected value is not allowed in this operation`
      if (at + 4 > end) return `${name}: expected value is truncated`
      const length = readU32(b, at)
      if (length > MAX_VALUE_BYTES) return tooLong(`${name}: expected value`, length)
      if (at + 4 + length > end) return `${name}: expected value is truncated`
      this.expectedStart = at + 4
      at += 4 + length
      this.expectedEnd = at
      this.isPattern = comparison === FLAG_PATTERN
      this.comparesJson = comparison === AS_JSON
    }
    this.hasNext = (flags & FLAG_NEXT) !== 0
    if (this.hasNext !== (this.kind === OP_PUT) && this.kind !== OP_COND_PUT) {
      return this.kind === OP_PUT ? 'put: value is missing' : `${name}: a value is not allowed in this operation`
    }
    if (!this.hasNext && at !== end) return `${name}: ${end - at} unexpected trailing bytes`
    if (end - at > MAX_VALUE_BYTES) return tooLong(`${name}: value`, end - at)
    this.nextStart = at
    this.nextEnd = end
    return undefined
  }

  /** Parses a TTL and a session. Returns the offset after them, or a message if they are invalid. */
  #parseLifetime(b: Uint8Array, at: number, end: number, flags: number): number | string {
    // A delete has no lifetime.
    if ((flags & FLAG_NEXT) === 0) return 'a ttl or a session can be set only together with a value'
    if ((flags & FLAG_KEEP) !== 0) {
      if ((flags & FLAG_TTL) !== 0) return 'a write cannot both set a ttl and keep the existing one'
      this.ttlMs = KEPT_TTL
    }
    if ((flags & FLAG_TTL) !== 0) {
      const ttlMs = wholeNumber(b, at, end)
      if (ttlMs < 1 || ttlMs > MAX_TTL_MS) return `ttl of ${ttlMs} ms is not between 1 ms and ten years`
      this.ttlMs = ttlMs
      at += 8
    }
    if ((flags & FLAG_SESSION) !== 0) {
      const session = wholeNumber(b, at, end)
      if (session < 1) return 'session is not a valid id'
      this.session = session
      at += 8
    }
    return at
  }
}

/** A parsed operation of any kind. */
export class ParsedOperation extends ParsedWrite {
  /** The fields of a merge. */
  readonly merge = new ParsedMerge()
  /** The fields of a range deletion. */
  readonly deleteRange = new ParsedDeleteRange()
  /** The decoded request of an etcd operation. */
  etcd: EtcdRequest = { kind: OP_ETCD_ENABLE }

  /** The other operation must be valid too. */
  protected override parseKnownAs(b: Uint8Array, end: number): string | undefined {
    const { onceStart, onceEnd } = this
    const ofKnown = this.parse(b, this.knownStart, this.knownEnd)
    // The group must have the versions of both operations.
    const sinceOfKnown = this.since
    const problem = ofKnown ?? super.parseKnownAs(b, end)
    this.onceStart = onceStart
    this.onceEnd = onceEnd
    this.since = Math.max(sinceOfKnown, this.since)
    return problem
  }

  protected override parseOther(b: Uint8Array, start: number, end: number): string | undefined {
    switch (this.kind) {
      case OP_ACQUIRE:
      case OP_RENEW:
      case OP_RELEASE:
        return this.#parseLock(b, start, end)
      case OP_ACQUIRE_PERMIT:
        return this.#parseLock(b, start, end) ?? permitProblem(b.subarray(this.keyStart, this.keyEnd))
      case OP_MERGE:
        return this.merge.parse(b, start, end)
      case OP_REVOKE_LEASES:
        this.keyStart = start
        return revokeLeasesProblem(b, start, end)
      case OP_PURGE_HISTORY:
        this.keyStart = start
        return purgeHistoryProblem(b, start, end)
      case OP_SET_QUOTA:
        this.keyStart = start
        this.keyEnd = end
        return setQuotaProblem(b, start, end)
      case OP_WORK:
        this.since = isExtendedWork(b, start) ? SINCE_JOB_RULES : SINCE_QUEUES
        this.keyStart = start
        return workProblem(b, start, end)
      case OP_LIMIT_QUEUE:
      case OP_CLEAR_QUEUE:
        this.since = SINCE_JOB_RULES
        this.keyStart = start
        return queueOperationProblem(b, start, end)
      case OP_DELETE_RANGE:
        return this.deleteRange.parse(b, start, end)
      default:
        if (isCacheOperation(this.kind)) {
          // The table of cache leases reads the fields itself, so the key's range is that of the whole operation.
          this.keyStart = start
          this.keyEnd = end
          return cacheOperationProblem(b, start, end)
        }
        if (this.kind === OP_OPEN_WORKER_SESSION) this.since = SINCE_QUEUES
        if (isSessionOperation(this.kind)) return parseSessionOperation(this, b, start, end)
        return isEtcdOperation(this.kind) ? this.#parseEtcd(b, start, end) : `unknown operation ${this.kind}`
    }
  }

  #parseEtcd(b: Uint8Array, start: number, end: number): string | undefined {
    const request = parseEtcdRequest(b, start, end)
    if (typeof request === 'string') return request
    this.etcd = request
    return undefined
  }

  #parseLock(b: Uint8Array, start: number, end: number): string | undefined {
    const name = OP_NAMES[this.kind]!
    const afterKey = keyEnd(b, start + 1, end, `${name}: lock name`)
    if (typeof afterKey === 'string') return afterKey
    this.keyStart = start + 3
    this.keyEnd = afterKey
    let at = afterKey
    if (at + 1 > end) return `${name}: owner is truncated`
    const ownerLength = b[at]!
    if (ownerLength === 0) return `${name}: owner is empty`
    if (ownerLength > MAX_OWNER_BYTES) {
      return `${name}: owner of ${ownerLength} bytes is above the limit of ${MAX_OWNER_BYTES}`
    }
    this.ownerStart = at + 1
    at += 1 + ownerLength
    this.ownerEnd = at
    const acquires = this.kind === OP_ACQUIRE || this.kind === OP_ACQUIRE_PERMIT
    const rest = this.kind === OP_RELEASE ? 16 : 13
    if (at + rest > end) return `${name} is truncated`
    if (readU32(b, at + 4) > 0x1f_ffff) {
      return `${name}: ${acquires ? 'session' : 'fence'} is above 2^53`
    }
    if (acquires) this.session = readU53(b, at)
    else this.fence = readU53(b, at)
    if (this.kind === OP_RELEASE) {
      if (at + rest < end) return `${name}: ${end - at - rest} unexpected trailing bytes`
      if (readU32(b, at + 12) > 0x1f_ffff) return `${name}: session is above 2^53`
      this.session = readU53(b, at + 8)
      return undefined
    }
    this.ttlMs = readU32(b, at + 8)
    // With a TTL of zero, the lock would be granted to every caller in turn and never be held.
    if (acquires && this.ttlMs === 0) return `${name}: ttl is zero`
    if (b[at + 12]! > 1) return `${name}: the value flag must be 0 or 1, not ${b[at + 12]}`
    this.hasNext = b[at + 12] === 1
    this.nextStart = at + rest
    this.nextEnd = end
    if (!this.hasNext && at + rest < end) return `${name}: ${end - at - rest} unexpected trailing bytes`
    if (end - at - rest > MAX_LOCK_VALUE_BYTES) {
      return `${name}: value of ${end - at - rest} bytes is above the limit of ${MAX_LOCK_VALUE_BYTES}`
    }
    return undefined
  }
}

/** Returns whether the valid put, delete or condPut at `start` sets a TTL. */
export function writeHasTtl(b: Uint8Array, start: number): boolean {
  return (b[start + 1]! & FLAG_TTL) !== 0
}

function permitProblem(name: Uint8Array): string | undefined {
  return parsePermit(byteName(name)) === undefined ? 'permit: the lock name is not the name of a permit' : undefined
}

function tooLong(what: string, bytes: number): string {
  return `${what} of ${bytes} bytes is above the limit of ${MAX_VALUE_BYTES}`
}
