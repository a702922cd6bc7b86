// The record that the lock table stores under a lock's name (PROTOCOL 9).
//
//   u53 fence · u53 expiry · u8 flags · u32 waiters · u8 n · owner · value …
import { copyOfRange, EMPTY_BYTES, Reader, readU53, type Index, type Millis, type Writer } from '@coppice/protocol'
import type { Table } from '../../table/table.ts'
import { readU16 } from '../../wire/operation-parts.ts'
import { WRITE_FENCED } from '../../wire/replies/replies.ts'

/** The names of the bank's locks begin with this. */
export const BANK_LOCK_PREFIX = 'bank/'

/** The offset of the expiry in a record. */
export const LOCK_EXPIRY_AT = 8

const FLAG_INHERITED = 1
const FLAG_GRANTED = 2
const FLAG_PERMIT = 4
const FLAG_PLAIN = 8

export interface LockRecord {
  /** The fencing token: the index of the entry that gave the lock to its owner, or 0 if the lock is free. */
  readonly fence: Index
  /**
   * The log time at which the current holder loses the lock. For a free lock with waiters, it is the time of the next
   * attempt to grant the lock.
   */
  readonly expiry: Millis
  /** True if the last holder did not release the lock, and nobody has held and released it since. */
  readonly inherited: boolean
  /**
   * True if the lock was granted to a waiter that has not confirmed the grant yet. The waiter holds the lock only after
   * confirming.
   */
  readonly granted: boolean
  /** True if the store granted the lock as a permit of a semaphore (vkv/9). */
  readonly isPermit: boolean
  /** True if the holder gives the lock up at its own deadline, so that trouble does not postpone the expiry (vkv/11). */
  readonly isPlain: boolean
  /** The length of the queue, including waiters whose session has ended but that have not been swept yet. */
  readonly waiters: number
  readonly owner: Uint8Array
  /** The value that the holder publishes to observers of the lock. */
  readonly value: Uint8Array
}

export const FREE: LockRecord = {
  fence: 0,
  expiry: 0,
  inherited: false,
  granted: false,
  isPermit: false,
  isPlain: false,
  waiters: 0,
  owner: EMPTY_BYTES,
  value: EMPTY_BYTES,
}

/** Decodes a lock record. The owner and the value are copied. */
export function decodeLock(record: Uint8Array): LockRecord {
  const r = new Reader(record)
  const fence = r.u53()
  const expiry = r.u53()
  const flags = r.u8()
  const waiters = r.u32()
  const ownerBytes = r.u8()
  const at = r.skip(ownerBytes)
  const owner = record.slice(at, at + ownerBytes)
  const value = copyOfRange(record, r.at, record.length)
  const inherited = (flags & FLAG_INHERITED) !== 0
  const isPermit = (flags & FLAG_PERMIT) !== 0
  const isPlain = (flags & FLAG_PLAIN) !== 0
  return { fence, expiry, inherited, granted: (flags & FLAG_GRANTED) !== 0, isPermit, isPlain, waiters, owner, value }
}

export function encodeLock(lock: LockRecord, w: Writer): void {
  w.reset()
  w.u53(lock.fence)
  w.u53(lock.expiry)
  w.u8(
    (lock.inherited ? FLAG_INHERITED : 0) |
      (lock.granted ? FLAG_GRANTED : 0) |
      (lock.isPermit ? FLAG_PERMIT : 0) |
      (lock.isPlain ? FLAG_PLAIN : 0),
  )
  w.u32(lock.waiters)
  w.u8(lock.owner.length)
  w.raw(lock.owner)
  w.raw(lock.value)
}

/** Returns the current fencing token of the named lock, or 0 if it is free. */
export function fenceOf(locks: Table, name: Uint8Array, start: number, end: number): Index {
  const handle = locks.find(name, start, end)
  return handle === 0 ? 0 : readU53(locks.pageOf(handle), locks.valueOffset(handle))
}

/**
 * Returns true, and writes the rejection, if one of the `count` guards at offset `at` is broken. The rejection has the
 * guard's position (u8) and the lock's current fencing token (u53).
 */
export function refusesFenced(locks: Table, b: Uint8Array, at: number, count: number, out: Writer): boolean {
  const broken = brokenGuard(locks, b, at, count)
  if (broken < 0) return false
  for (let i = 0; i < broken; i++) at += 10 + readU16(b, at)
  out.u8(WRITE_FENCED)
  out.u8(broken)
  out.u53(fenceOf(locks, b, at + 2, at + 2 + readU16(b, at)))
  return true
}

/**
 * Checks the `count` guards that are encoded at offset `at`. A guard is broken if its lock is not held with the guard's
 * fencing token. Returns the position of the first broken guard, or -1 if all hold.
 */
export function brokenGuard(locks: Table, b: Uint8Array, at: number, count: number): number {
  for (let i = 0; i < count; i++) {
    const end = at + 2 + readU16(b, at)
    const fence = readU53(b, end)
    // Token 0 means that the lock is not held. A guard with token 0 always counts as broken, because otherwise it would
    // allow a write exactly when the lock is free.
    if (fence === 0 || fenceOf(locks, b, at + 2, end) !== fence) return i
    at = end + 8
  }
  return -1
}
