// Client sessions (`db.session`). A session is kept alive by its client and expires by log time. Everything bound to it
// ends in the same log entry. A session's ID is the index of the entry that opened it.
//
//   sessions: id (8 bytes, big-endian) → u53 expiry · u53 ttl · u32 number of bound items · name
//   bound:    id · u8 kind · name → nothing                 also holds each session's owner (owners.ts)
import {
  EMPTY_BYTES,
  MAX_KEY_BYTES,
  MAX_SESSION_KEYS,
  MAX_SESSIONS,
  readU32,
  readU53,
  Writer,
  writeU53,
  TokenCounts,
} from '@coppice/protocol'
import type { Index, Millis } from '@coppice/protocol'
import { EXPIRY_SESSION, ID_BYTES, readOrdered, writeOrdered, type ExpiryIndex } from '../../table/expiry-index.ts'
import { keysFrom } from '../../table/keys-from.ts'
import type { Table } from '../../table/table.ts'
import type { ParsedOperation } from '../../wire/operations/operations.ts'
import { FULL_SESSIONS, WRITE_FULL, WRITE_OK } from '../../wire/replies/replies.ts'
import { OP_OPEN_STICKY_SESSION } from '../../wire/operations/session-operations.ts'
import type { Grace, Holder } from '../grace.ts'
import { Owners } from './owners.ts'

/** The kind byte of a key that is bound to a session. */
export const BOUND_KEY = 0
/** The kind byte of the nameless row that marks a session as sticky. The owner's row has kind 1. */
const STICKY = 2

const HEAD_BYTES = 20
const BOUND_HEAD_BYTES = ID_BYTES + 1

/** A decoded session record, used for listing sessions. */
export interface SessionRecord {
  readonly id: Index
  /** The log time at which the session expires unless it is kept alive. */
  readonly expiry: Millis
  readonly ttlMs: Millis
  /** The number of keys bound to the session. */
  readonly keys: number
  readonly name: Uint8Array
}

/** Decodes a session record. The result's `name` is a view into `value`, so it is valid only as long as `value` is. */
export function decodeSession(key: Uint8Array, value: Uint8Array): SessionRecord {
  return {
    id: readOrdered(key, 0),
    expiry: readU53(value, 0),
    ttlMs: readU53(value, 8),
    keys: readU32(value, 16),
    name: value.subarray(HEAD_BYTES),
  }
}

/**
 * Returns the expiry time for a TTL that starts at the log time `now`. Log times are rounded down to whole milliseconds
 * at both the start and the end, so one millisecond is added to prevent an early expiry.
 */
export function endOf(now: Millis, ttlMs: Millis): Millis {
  return now + ttlMs + 1
}

export class SessionTable {
  readonly table: Table
  readonly bound: Table
  /** The owners of both sessions and caches. */
  readonly owners: Owners
  /** The sessions that are not etcd leases, by owner. */
  counts = new TokenCounts()
  /** Called when a session is renewed or ends. `after` is Infinity if it ends. */
  onExpiryChange: ((index: Index, id: Index, ttlMs: Millis, before: Millis, after: Millis) => void) | undefined
  readonly #expiries: ExpiryIndex
  readonly #grace: Grace
  readonly #isLease: (id: Index) => boolean
  readonly #id = new Uint8Array(ID_BYTES)
  readonly #bound = new Uint8Array(BOUND_HEAD_BYTES + MAX_KEY_BYTES)
  readonly #record = new Writer(128)

  constructor(table: Table, bound: Table, grace: Grace, isLease: (id: Index) => boolean) {
    this.table = table
    this.bound = bound
    this.owners = new Owners(bound)
    this.#expiries = grace.expiries
    this.#grace = grace
    this.#isLease = isLease
  }

  /** Rebuilds `counts`, after a snapshot has been loaded or sessions have become etcd leases. */
  recount(): void {
    const { table, owners } = this
    this.counts = new TokenCounts()
    table.scan(EMPTY_BYTES, 0, 0, false, (handle) => {
      const id = readOrdered(table.pageOf(handle), table.keyOffset(handle))
      if (!this.#isLease(id)) this.counts.add(owners.ownerOf(id) ?? 0, 1)
      return true
    })
  }

  /** `counted` is the number of sessions of all callers that count against the limit. */
  open(index: Index, now: Millis, op: ParsedOperation, b: Uint8Array, out: Writer, counted: number): void {
    const { caller } = this.owners
    if (this.owners.isFull(this.counts, caller, MAX_SESSIONS, counted)) {
      out.u8(WRITE_FULL)
      out.u8(FULL_SESSIONS)
      return
    }
    this.add(index, now, op.ttlMs, b, op.ownerStart, op.ownerEnd)
    this.counts.add(caller, 1)
    if (op.kind === OP_OPEN_STICKY_SESSION)
      this.bound.put(this.#findSticky(index), index, this.#bound, 0, BOUND_HEAD_BYTES, b, 0, 0)
    out.u8(WRITE_OK)
    out.u53(index)
  }

  /** Opens the session whose id is `index`, with the name b[nameStart, nameEnd). */
  add(index: Index, now: Millis, ttlMs: Millis, b: Uint8Array, nameStart: number, nameEnd: number): void {
    const w = this.#record
    w.reset()
    w.u53(endOf(now, ttlMs))
    w.u53(ttlMs)
    w.u32(0)
    w.rawRange(b, nameStart, nameEnd)
    this.#put(this.#find(index), index)
    this.#expiries.add(index, endOf(now, ttlMs), EXPIRY_SESSION, this.#id, 0, ID_BYTES)
    this.owners.opened(index)
  }

  /** Restarts the TTL of each listed session. The reply lists the sessions that have already ended. */
  keepAlive(index: Index, now: Millis, op: ParsedOperation, b: Uint8Array, out: Writer): void {
    out.u8(WRITE_OK)
    for (let i = 0; i < op.ids; i++) {
      const id = readU53(b, op.idsAt + 8 * i)
      if (this.renew(index, now, id) === 0) out.u53(id)
    }
  }

  /**
   * Restarts the TTL of a session and returns the TTL in ms. Returns 0 if the session does not exist or belongs to
   * another token.
   */
  renew(index: Index, now: Millis, id: Index): Millis {
    return this.restart(index, now, this.owners.own(id))
  }

  /** Like `renew`, whoever owns the session. */
  restart(index: Index, now: Millis, id: Index): Millis {
    const handle = this.#find(id)
    if (handle === 0) return 0
    const w = this.#copyOf(handle)
    const before = readU53(w.buffer, 0)
    const expiry = Math.max(before, endOf(now, readU53(w.buffer, 8)))
    this.#grace.onRenewal(index, now, { kind: EXPIRY_SESSION, name: this.#id, expiry: before })
    if (expiry !== before) {
      this.#expiries.remove(index, before, EXPIRY_SESSION, this.#id, 0, ID_BYTES)
      this.#expiries.add(index, expiry, EXPIRY_SESSION, this.#id, 0, ID_BYTES)
      writeU53(w.buffer, 0, expiry)
      this.#put(handle, index)
    }
    const ttlMs = readU53(w.buffer, 8)
    this.onExpiryChange?.(index, id, ttlMs, before, expiry)
    return ttlMs
  }

  /** Keeps a session that is due, if the cluster's trouble requires that. Returns whether it does. */
  postpone(index: Index, now: Millis, id: Index): boolean {
    const expiry = this.#grace.postpone(index, now, this.#holder(id))
    if (expiry === 0) return false
    const handle = this.#find(id)
    writeU53(this.#copyOf(handle).buffer, 0, expiry)
    this.#put(handle, index)
    return true
  }

  /** Like `expiryOf` for an existing session, but includes a postponement that is still to come. */
  keptUntil(id: Index): Millis {
    return this.#grace.endOf(this.#holder(id))
  }

  #holder(id: Index): Holder {
    const isLease = this.#isLease(id)
    return { kind: EXPIRY_SESSION, name: this.#id, expiry: this.expiryOf(id), ttlMs: this.ttlOf(id), isLease }
  }

  /** Returns the session's name, or undefined if it does not exist. */
  nameOf(id: Index): Uint8Array | undefined {
    const handle = this.#find(id)
    return handle === 0 ? undefined : this.table.valueOf(handle).subarray(HEAD_BYTES)
  }

  /** Returns the TTL of an existing session. */
  ttlOf(id: Index): Millis {
    return readU53(this.#copyOf(this.#find(id)).buffer, 8)
  }

  /** Returns the log time at which the session expires unless it is kept alive, or Infinity if it does not exist. */
  expiryOf(id: Index): Millis {
    const handle = this.#find(id)
    return handle === 0 ? Infinity : readU53(this.table.pageOf(handle), this.table.valueOffset(handle))
  }

  has(id: Index): boolean {
    return this.#find(id) !== 0
  }

  /** Whether the session's keys stay bound to it when a write names no lifetime (vkv/9). */
  isSticky(id: Index): boolean {
    return id !== 0 && this.#findSticky(id) !== 0
  }

  /** Returns whether the session exists and the current caller may use it. */
  serves(id: Index): boolean {
    return this.has(this.owners.own(id))
  }

  /** Returns whether `more` additional keys can be bound to an existing session. */
  hasSpace(id: Index, more: number): boolean {
    return readU32(this.#copyOf(this.#find(id)).buffer, 16) + more <= MAX_SESSION_KEYS
  }

  /** Binds an item to an existing session. */
  bind(index: Index, id: Index, kind: number, name: Uint8Array, start: number, end: number): void {
    const length = this.#boundKey(id, kind, name, start, end)
    const handle = this.bound.find(this.#bound, 0, length)
    if (handle !== 0) return
    this.bound.put(0, index, this.#bound, 0, length, this.#bound, 0, 0)
    this.#count(index, id, 1)
  }

  unbind(index: Index, id: Index, kind: number, name: Uint8Array, start: number, end: number): void {
    const length = this.#boundKey(id, kind, name, start, end)
    const handle = this.bound.find(this.#bound, 0, length)
    if (handle === 0) return
    this.bound.remove(handle, index)
    this.#count(index, id, -1)
  }

  /** Yields the items bound to a session, each as `kind · name`, in byte order. They may be unbound meanwhile. */
  *boundTo(id: Index): Generator<Uint8Array> {
    const prefix = new Uint8Array(ID_BYTES)
    writeOrdered(prefix, 0, id)
    for (const key of keysFrom(this.bound, prefix, (handle) => this.bound.hasPrefix(handle, prefix, 0, ID_BYTES)))
      yield key.subarray(ID_BYTES)
  }

  /** Returns the smallest key that is bound to a session and is not below `from`. */
  firstKeyFrom(id: Index, from: Uint8Array): Uint8Array | undefined {
    const start = new Uint8Array(BOUND_HEAD_BYTES + from.length)
    writeOrdered(start, 0, id)
    start[ID_BYTES] = BOUND_KEY
    start.set(from, BOUND_HEAD_BYTES)
    let found: Uint8Array | undefined
    this.bound.scan(start, 0, start.length, false, (handle) => {
      if (this.bound.hasPrefix(handle, start, 0, BOUND_HEAD_BYTES)) found = this.bound.keyOf(handle)
      return false
    })
    return found?.subarray(BOUND_HEAD_BYTES)
  }

  /** Removes the session record, after its items have been unbound. Returns false if the session does not exist. */
  remove(index: Index, id: Index): boolean {
    const handle = this.#find(id)
    if (handle === 0) return false
    const { buffer } = this.#copyOf(handle)
    const expiry = readU53(buffer, 0)
    this.table.remove(handle, index)
    this.onExpiryChange?.(index, id, readU53(buffer, 8), expiry, Infinity)
    const owner = this.owners.ended(index, id)
    if (!this.#isLease(id)) this.counts.add(owner, -1)
    const sticky = this.#findSticky(id)
    if (sticky !== 0) this.bound.remove(sticky, index)
    this.#expiries.remove(index, expiry, EXPIRY_SESSION, this.#id, 0, ID_BYTES)
    return true
  }

  #find(id: Index): number {
    writeOrdered(this.#id, 0, id)
    return this.table.find(this.#id, 0, ID_BYTES)
  }

  #findSticky(id: Index): number {
    return this.bound.find(this.#bound, 0, this.#boundKey(id, STICKY, this.#id, 0, 0))
  }

  #put(handle: number, index: Index): void {
    this.table.put(handle, index, this.#id, 0, ID_BYTES, this.#record.buffer, 0, this.#record.length)
  }

  #copyOf(handle: number): Writer {
    const w = this.#record
    w.reset()
    this.table.writeValue(handle, w)
    return w
  }

  #count(index: Index, id: Index, more: number): void {
    const handle = this.#find(id)
    if (handle === 0) return
    const w = this.#copyOf(handle)
    const keys = readU32(w.buffer, 16) + more
    w.length = 16
    w.u32(keys)
    w.length = this.table.valueLengthOf(handle)
    this.#put(handle, index)
  }

  #boundKey(id: Index, kind: number, name: Uint8Array, start: number, end: number): number {
    writeOrdered(this.#bound, 0, id)
    this.#bound[ID_BYTES] = kind
    this.#bound.set(name.subarray(start, end), BOUND_HEAD_BYTES)
    return BOUND_HEAD_BYTES + end - start
  }
}
