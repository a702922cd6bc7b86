// Leases for client caches (PROTOCOL 9; Grove §6.2, but with durations in log time instead of wall clocks). A holder
// may serve a key from memory while its own TTL runs and its lease on the key has not been revoked. A write to a leased
// key is rejected as "blocked" and revokes the leases. The holders release them and the writer retries. A holder that
// does not respond expires by log time. No lease is granted while a writer waits, so a writer waits for at most one
// lease period.
//
//   holders:   u53 id → u32 ttlMs · u53 expiry · u32 revoked (leases revoked but not released) · u53 waitedSince (log time)
//   interests: u16 n · key · u53 holder → u53 grantedAt (index) · u8 revoked
//   held:      u53 holder · key → nothing
//   marks:     key → u53 until        a writer is waiting
//
// A holder ID inside a table key takes eight bytes, big-endian. Holders and marks expire through the expiry index.
import { EMPTY_BYTES, readU32, readU53, Writer, TokenCounts, type Index, type Millis } from '@coppice/protocol'
import type { ChangeSink } from '@coppice/replica'
import {
  EXPIRY_HOLDER,
  EXPIRY_MARK,
  ID_BYTES,
  readOrdered,
  writeOrdered,
  type ExpiryIndex,
} from '../table/expiry-index.ts'
import { Table } from '../table/table.ts'
import {
  KEEP_DONE,
  KEEP_REVOKED,
  KEEP_UNKNOWN,
  LEASE_GRANTED,
  LEASE_NEVER,
  LEASE_REFUSED,
  LEASE_UNKNOWN,
  LEASED_KEY_AT,
  OP_CACHE_CLOSE,
  OP_CACHE_DROP,
  OP_CACHE_FORGET,
  OP_CACHE_KEEP,
  OP_CACHE_LEASE,
  OP_CACHE_OPEN,
} from '../wire/operations/cache-operations.ts'
import { LEASE_REVOKED, STREAM_CACHES } from '../wire/changes.ts'
import { readU16 } from '../wire/operation-parts.ts'
import { WRITE_BLOCKED } from '../wire/replies/replies.ts'
import type { Owners } from './lifetimes/owners.ts'

/** Limits for the caches of one token. */
export const MAX_HOLDERS = 10_000
export const MAX_LEASES = 1_000_000
/**
 * The largest value that can be leased. Returning a larger value through the log would cost more than caching saves.
 */
export const MAX_LEASED_VALUE_BYTES = 32 * 1024
/** A waiting writer prevents new leases for this long after its last attempt. */
const MARK_MS = 5_000
/**
 * While writers wait for this many keys, no key is leased, so that further ones need no mark. A blocked delete of a
 * large range would otherwise double the memory of its keys, also in a full store.
 */
export const MAX_MARKS = 8_192
/**
 * If writers have waited for a cache's lease for longer than this multiple of the cache's TTL, the store rejects that
 * cache's keep-alives.
 */
const TIMEOUT = 1
/**
 * If writers have waited for a cache's lease for longer than this fraction of the cache's TTL, the cache is asked to
 * drop all its leases. The cache has probably missed the watch event that revoked the lease.
 */
const REMINDER = 1 / 3
/** The access to keys that cache leases need. */
export interface LeasedKeys {
  /** Encodes the reply to a get of the key b[start, end). */
  answer(b: Uint8Array, start: number, end: number, out: Writer): void
  /** Returns the size of the value in bytes, or 0 if the key is missing. */
  valueBytes(b: Uint8Array, start: number, end: number): number
  /** Returns for how many ms the key is certain not to expire: Infinity if it never expires, 0 if that is unknown. */
  restMs(b: Uint8Array, start: number, end: number, now: Millis): number
}

export class CacheLeases {
  /** Whether MAX_MARKS applies (vkv/14). */
  limitsMarks = false
  readonly holders: Table
  readonly interests: Table
  readonly held: Table
  readonly marks: Table
  readonly #keys: LeasedKeys
  readonly #expiries: ExpiryIndex
  readonly #owners: Owners
  /** The caches and their leases, by the cache's owner. */
  readonly holderCounts = new TokenCounts()
  readonly leaseCounts = new TokenCounts()
  readonly #name = new Writer(64)
  readonly #value = new Writer(32)

  constructor(expiries: ExpiryIndex, owners: Owners, keys: LeasedKeys) {
    this.#keys = keys
    this.#owners = owners
    this.#expiries = expiries
    this.holders = new Table()
    this.interests = new Table()
    this.held = new Table()
    this.marks = new Table()
  }

  get tables(): readonly Table[] {
    return [this.holders, this.interests, this.held, this.marks]
  }

  /** True if there are no leases and no waiting writers, so that writes can skip the check. */
  get idle(): boolean {
    return this.interests.count === 0 && this.marks.count === 0
  }

  get #hasMostMarks(): boolean {
    return this.limitsMarks && this.marks.count >= MAX_MARKS
  }

  /** Counts the caches and their leases, after a snapshot has been loaded. */
  loaded(): void {
    const bounds = new Uint8Array(2 * ID_BYTES)
    this.holders.scan(EMPTY_BYTES, 0, 0, false, (handle) => {
      const holder = readOrdered(this.holders.keyOf(handle), 0)
      const owner = this.#ownerOf(holder)
      writeOrdered(bounds, 0, holder)
      writeOrdered(bounds, ID_BYTES, holder + 1)
      this.holderCounts.add(owner, 1)
      this.leaseCounts.add(owner, this.held.countKeys(bounds, 0, ID_BYTES, false, ID_BYTES, bounds.length))
      return true
    })
  }

  #ownerOf(holder: Index): Index {
    return this.#owners.ownerOf(holder) ?? 0
  }

  apply(index: Index, now: Millis, b: Uint8Array, start: number, end: number, out: Writer): void {
    if (b[start] === OP_CACHE_OPEN) return this.#open(index, now, readU32(b, start + 1), out)
    const holder = this.#owners.own(readU53(b, start + 1))
    switch (b[start]) {
      case OP_CACHE_KEEP:
        return this.#keep(index, now, holder, out)
      case OP_CACHE_LEASE:
        return this.#lease(index, now, holder, b, start + LEASED_KEY_AT, end, out)
      case OP_CACHE_FORGET: {
        let at = start + 11
        for (let left = readU16(b, start + 9); left > 0; left--) {
          const keyStart = at + 10
          const keyEnd = keyStart + readU16(b, at + 8)
          this.#giveBack(index, now, holder, readU53(b, at), b, keyStart, keyEnd)
          at = keyEnd
        }
        return out.u8(1)
      }
      case OP_CACHE_DROP:
        this.#dropAll(index, now, holder, readU53(b, start + 9), Infinity)
        return out.u8(1)
      case OP_CACHE_CLOSE:
        this.#dropAll(index, now, holder, Infinity, Infinity)
        this.#removeHolder(index, holder)
        return out.u8(1)
    }
  }

  /**
   * Returns whether a write of the key b[keyStart, keyEnd) must wait for cache leases. If so, the key's leases are
   * revoked and the reply states the longest possible wait. Otherwise, any record that an earlier writer is waiting for
   * the key is removed.
   */
  blocks(
    index: Index,
    now: Millis,
    b: Uint8Array,
    keyStart: number,
    keyEnd: number,
    out: Writer,
    changes: ChangeSink,
  ): boolean {
    const waitMs = this.revoke(index, now, b, keyStart, keyEnd, changes)
    if (waitMs < 0) {
      this.unmark(index, b, keyStart, keyEnd)
      return false
    }
    this.mark(index, now, b, keyStart, keyEnd)
    out.u8(WRITE_BLOCKED)
    out.u32(Math.min(waitMs, 0xffff_ffff))
    return true
  }

  /**
   * Revokes the cache leases on all keys of a multi-key write. Returns the longest time in ms that the write may have
   * to wait, or -1 if it need not wait. `each` must visit the same keys on every call.
   */
  holdUp(
    index: Index,
    now: Millis,
    b: Uint8Array,
    each: (visit: (keyStart: number, keyEnd: number) => void) => void,
    changes: ChangeSink,
  ): Millis {
    // Revoke all leases first. If the write must wait for any key, mark all its keys as awaited by a writer, so that
    // none of them is leased again meanwhile.
    let waitMs = -1
    each((start, end) => (waitMs = Math.max(waitMs, this.revoke(index, now, b, start, end, changes))))
    each((start, end) => (waitMs < 0 ? this.unmark(index, b, start, end) : this.mark(index, now, b, start, end)))
    return waitMs
  }

  /** Returns whether any holder has a lease on the key, revoked or not. */
  isLeased(b: Uint8Array, keyStart: number, keyEnd: number): boolean {
    const { buffer, length } = this.#interestName(b, keyStart, keyEnd, undefined)
    let found = false
    this.interests.scan(buffer, 0, length, false, (handle) => {
      found = this.interests.hasPrefix(handle, buffer, 0, length)
      return false
    })
    return found
  }

  /** Records that no writer is waiting for the key any more. */
  unmark(index: Index, b: Uint8Array, keyStart: number, keyEnd: number): void {
    const mark = this.marks.find(b, keyStart, keyEnd)
    if (mark === 0) return
    this.#expiries.remove(index, readU53(this.marks.valueOf(mark), 0), EXPIRY_MARK, b, keyStart, keyEnd)
    this.marks.remove(this.marks.find(b, keyStart, keyEnd), index)
  }

  /**
   * Removes up to `most` leases of an expired cache, and returns the number removed. Later ticks remove the remaining
   * leases. The cache's own record (the holder) is removed last.
   */
  endHolder(index: Index, now: Millis, holder: Index, most: number): number {
    const dropped = this.#dropAll(index, now, holder, Infinity, most)
    const name = this.#holderName(holder)
    const handle = this.holders.find(name, 0, ID_BYTES)
    if (handle === 0) return dropped
    // The holder stays until its last lease has been removed.
    if (dropped === most)
      this.#expiries.add(index, readHolder(this.holders, handle).expiry, EXPIRY_HOLDER, name, 0, ID_BYTES)
    else {
      this.holders.remove(handle, index)
      this.holderCounts.add(this.#owners.ended(index, holder), -1)
    }
    return dropped
  }

  /** Removes the record that a writer is waiting for a key. The record has expired because the writer did not retry. */
  endMark(index: Index, key: Uint8Array, start: number, end: number): void {
    const handle = this.marks.find(key, start, end)
    if (handle !== 0) this.marks.remove(handle, index)
  }

  #open(index: Index, now: Millis, ttlMs: number, out: Writer): void {
    const { caller } = this.#owners
    if (this.#owners.isFull(this.holderCounts, caller, MAX_HOLDERS)) {
      out.u53(0)
      return
    }
    this.#saveHolder(index, index, { ttlMs, expiry: now + ttlMs, revoked: 0, waitedSince: 0 })
    this.#expiries.add(index, now + ttlMs, EXPIRY_HOLDER, this.#holderName(index), 0, ID_BYTES)
    this.#owners.opened(index)
    this.holderCounts.add(caller, 1)
    out.u53(index)
  }

  #keep(index: Index, now: Millis, holder: Index, out: Writer): void {
    const name = this.#holderName(holder)
    const handle = this.holders.find(name, 0, ID_BYTES)
    // An expired holder cannot be renewed, even if some of its leases have not been removed yet.
    const known = handle === 0 ? undefined : readHolder(this.holders, handle)
    if (known === undefined || known.expiry <= now) {
      out.u8(KEEP_UNKNOWN)
      out.u53(index)
      return
    }
    const waitedMs = known.revoked === 0 ? 0 : now - known.waitedSince
    const stubborn = waitedMs > TIMEOUT * known.ttlMs
    if (!stubborn) {
      const expiry = Math.max(known.expiry, now + known.ttlMs)
      this.#expiries.remove(index, known.expiry, EXPIRY_HOLDER, name, 0, ID_BYTES)
      this.#saveHolder(index, holder, { ...known, expiry })
      this.#expiries.add(index, expiry, EXPIRY_HOLDER, this.#holderName(holder), 0, ID_BYTES)
    }
    out.u8(stubborn ? KEEP_UNKNOWN : waitedMs > REMINDER * known.ttlMs ? KEEP_REVOKED : KEEP_DONE)
    out.u53(index)
  }

  #lease(index: Index, now: Millis, holder: Index, b: Uint8Array, keyStart: number, keyEnd: number, out: Writer): void {
    const handle = this.holders.find(this.#holderName(holder), 0, ID_BYTES)
    const known = handle === 0 ? undefined : readHolder(this.holders, handle)
    const restMs = this.#keys.restMs(b, keyStart, keyEnd, now)
    const large = this.#keys.valueBytes(b, keyStart, keyEnd) > MAX_LEASED_VALUE_BYTES
    let status = LEASE_GRANTED
    if (known === undefined || known.expiry <= now) status = LEASE_UNKNOWN
    else if (large || restMs === 0) status = LEASE_NEVER
    else if (!this.#grant(index, now, holder, b, keyStart, keyEnd)) status = LEASE_REFUSED
    out.u8(status)
    out.u53(index)
    out.u32(Math.min(Math.floor(restMs), 0xffff_ffff))
    if (large) out.u8(0)
    else this.#keys.answer(b, keyStart, keyEnd, out)
  }

  #grant(index: Index, now: Millis, holder: Index, b: Uint8Array, keyStart: number, keyEnd: number): boolean {
    if (this.marks.count > 0) {
      if (this.#hasMostMarks) return false
      const mark = this.marks.find(b, keyStart, keyEnd)
      if (mark !== 0 && readU53(this.marks.valueOf(mark), 0) > now) return false
    }
    const name = this.#interestName(b, keyStart, keyEnd, holder)
    const known = this.interests.find(name.buffer, 0, name.length)
    if (known === 0) {
      const owner = this.#ownerOf(holder)
      if (this.#owners.isFull(this.leaseCounts, owner, MAX_LEASES)) return false
      this.leaseCounts.add(owner, 1)
      const own = this.#heldName(holder, b, keyStart, keyEnd)
      const handle = this.held.find(own.buffer, 0, own.length)
      this.held.put(handle, index, own.buffer, 0, own.length, own.buffer, 0, 0)
    }
    const again = this.#interestName(b, keyStart, keyEnd, holder)
    const handle = this.interests.find(again.buffer, 0, again.length)
    this.#saveInterest(handle, index, again, index, false)
    return true
  }

  /** Revokes the leases on a key. Returns the ms until the last of them expires, or -1 if there are none. */
  revoke(index: Index, now: Millis, b: Uint8Array, keyStart: number, keyEnd: number, changes: ChangeSink): number {
    if (this.interests.count === 0) return -1
    const prefix = this.#interestName(b, keyStart, keyEnd, undefined).take()
    const names: Uint8Array[] = []
    this.interests.scan(prefix, 0, prefix.length, false, (handle) => {
      if (!this.interests.hasPrefix(handle, prefix, 0, prefix.length)) return false
      names.push(this.interests.keyOf(handle))
      return true
    })
    let waitMs = -1
    for (const name of names) {
      const handle = this.interests.find(name, 0, name.length)
      const value = this.interests.valueOf(handle)
      const holder = readOrdered(name, name.length - ID_BYTES)
      const holderHandle = this.holders.find(this.#holderName(holder), 0, ID_BYTES)
      const known = readHolder(this.holders, holderHandle)
      waitMs = Math.max(waitMs, known.expiry - now, 0)
      if (value[8] === 1) continue
      const grantedAt = readU53(value, 0)
      this.#saveInterest(handle, index, name, grantedAt, true)
      const waitedSince = known.revoked === 0 ? now : known.waitedSince
      this.#saveHolder(index, holder, { ...known, revoked: known.revoked + 1, waitedSince })
      const topic = this.#holderName(holder)
      changes.change(STREAM_CACHES, LEASE_REVOKED, topic, 0, ID_BYTES, b, keyStart, keyEnd)
    }
    return waitMs
  }

  /** Records that a writer is waiting for the key. */
  mark(index: Index, now: Millis, b: Uint8Array, keyStart: number, keyEnd: number): void {
    const known = this.marks.find(b, keyStart, keyEnd)
    if (known === 0 && this.#hasMostMarks) return
    if (known !== 0)
      this.#expiries.remove(index, readU53(this.marks.valueOf(known), 0), EXPIRY_MARK, b, keyStart, keyEnd)
    const value = this.#value
    value.reset()
    value.u53(now + MARK_MS)
    const handle = this.marks.find(b, keyStart, keyEnd)
    this.marks.put(handle, index, b, keyStart, keyEnd, value.buffer, 0, value.length)
    this.#expiries.add(index, now + MARK_MS, EXPIRY_MARK, b, keyStart, keyEnd)
  }

  /** Releases a lease if it was granted at or before the index `upTo`. */
  #giveBack(
    index: Index,
    now: Millis,
    holder: Index,
    upTo: Index,
    b: Uint8Array,
    keyStart: number,
    keyEnd: number,
  ): void {
    const name = this.#interestName(b, keyStart, keyEnd, holder)
    const handle = this.interests.find(name.buffer, 0, name.length)
    if (handle === 0) return
    const value = this.interests.valueOf(handle)
    if (readU53(value, 0) > upTo) return
    const wasRevoked = value[8] === 1
    this.interests.remove(handle, index)
    this.leaseCounts.add(this.#ownerOf(holder), -1)
    const own = this.#heldName(holder, b, keyStart, keyEnd)
    const ownHandle = this.held.find(own.buffer, 0, own.length)
    if (ownHandle !== 0) this.held.remove(ownHandle, index)
    if (!wasRevoked) return
    const known = readHolder(this.holders, this.holders.find(this.#holderName(holder), 0, ID_BYTES))
    // The holder is responding, so restart the timeout for its other revoked leases.
    this.#saveHolder(index, holder, { ...known, revoked: known.revoked - 1, waitedSince: now })
  }

  /** Releases up to `most` of a holder's leases that were granted at or before `upTo`. Returns the number visited. */
  #dropAll(index: Index, now: Millis, holder: Index, upTo: Index, most: number): number {
    const prefix = this.#holderName(holder).slice(0, ID_BYTES)
    const keys: Uint8Array[] = []
    this.held.scan(prefix, 0, ID_BYTES, false, (handle) => {
      if (keys.length >= most || !this.held.hasPrefix(handle, prefix, 0, ID_BYTES)) return false
      keys.push(this.held.keyOf(handle))
      return true
    })
    for (const key of keys) this.#giveBack(index, now, holder, upTo, key, 8, key.length)
    return keys.length
  }

  #removeHolder(index: Index, holder: Index): void {
    const name = this.#holderName(holder).slice(0, ID_BYTES)
    const handle = this.holders.find(name, 0, ID_BYTES)
    if (handle === 0) return
    const { expiry } = readHolder(this.holders, handle)
    this.holders.remove(handle, index)
    this.holderCounts.add(this.#owners.ended(index, holder), -1)
    this.#expiries.remove(index, expiry, EXPIRY_HOLDER, name, 0, ID_BYTES)
  }

  #saveHolder(index: Index, holder: Index, { ttlMs, expiry, revoked, waitedSince }: Holder): void {
    const value = this.#value
    value.reset()
    value.u32(ttlMs)
    value.u53(expiry)
    value.u32(revoked)
    value.u53(waitedSince)
    const name = this.#holderName(holder)
    this.holders.put(this.holders.find(name, 0, ID_BYTES), index, name, 0, ID_BYTES, value.buffer, 0, value.length)
  }

  #saveInterest(handle: number, index: Index, name: Writer | Uint8Array, grantedAt: Index, revoked: boolean): void {
    const value = this.#value
    value.reset()
    value.u53(grantedAt)
    value.u8(revoked ? 1 : 0)
    const bytes = name instanceof Uint8Array ? name : name.buffer
    this.interests.put(handle, index, bytes, 0, name.length, value.buffer, 0, value.length)
  }

  #holderName(holder: Index): Uint8Array {
    this.#name.reset()
    addOrdered(this.#name, holder)
    return this.#name.buffer
  }

  #interestName(b: Uint8Array, start: number, end: number, holder: Index | undefined): Writer {
    const w = this.#name
    w.reset()
    w.u8((end - start) >>> 8)
    w.u8(end - start)
    w.rawRange(b, start, end)
    if (holder !== undefined) addOrdered(w, holder)
    return w
  }

  #heldName(holder: Index, b: Uint8Array, start: number, end: number): Writer {
    const w = this.#name
    w.reset()
    addOrdered(w, holder)
    w.rawRange(b, start, end)
    return w
  }
}

interface Holder {
  readonly ttlMs: number
  readonly expiry: Millis
  readonly revoked: number
  readonly waitedSince: Millis
}

function readHolder(holders: Table, handle: number): Holder {
  const value = holders.valueOf(handle)
  return {
    ttlMs: readU32(value, 0),
    expiry: readU53(value, 4),
    revoked: readU32(value, 12),
    waitedSince: readU53(value, 16),
  }
}

/** Appends an ID as eight bytes, big-endian. */
function addOrdered(w: Writer, id: Index): void {
  const at = w.grow(ID_BYTES)
  writeOrdered(w.buffer, at, id)
}
