// Everything that expires by log time, ordered by expiry (PROTOCOL 6, expiry by log position): keys with a TTL,
// sessions, idempotency keys, cache leases and lock holds. The index is a table whose keys begin with a big-endian
// time, so key order is expiry order and snapshots capture it like any other table.
//
//   key: u64 time, big-endian · u8 kind · name          value: nothing, or see store/grace.ts
import { copyRange, EMPTY_BYTES, MAX_KEY_BYTES, type Index, type Millis } from '@coppice/protocol'
import type { Table } from './table.ts'

/** A key with a TTL. The name is the key. */
export const EXPIRY_KEY = 0
/** A session. The name is its ID in eight bytes, big-endian. */
export const EXPIRY_SESSION = 1
/** An idempotency key. */
export const EXPIRY_ONCE = 2
/** A cache holder. The name is its ID in eight bytes, big-endian. */
export const EXPIRY_HOLDER = 3
/** The record that a writer is waiting for the cache leases on a key. The item's name is that key. */
export const EXPIRY_MARK = 4
/** The expiry of a held lock. The item's name is the lock's name. */
export const EXPIRY_LOCK = 5
/** The removal of an ended session's waiters from the lock queues. The item's name is the session's ID. */
export const EXPIRY_PLACES = 6
/**
 * The next batch of the migration that moves older etcd metadata out of ordinary keys (vkv/7). The item has no name.
 */
export const EXPIRY_MIGRATION = 7
/** A job becomes ready in a queue that has a waiting worker. The item's name is the queue's name. */
export const EXPIRY_QUEUE = 8

export const ID_BYTES = 8
const HEAD_BYTES = 9
const TWO_32 = 0x1_0000_0000

/** Encodes an integer below 2^53 in eight bytes, so that byte order equals numeric order. */
export function writeOrdered(b: Uint8Array, at: number, value: number): void {
  const high = Math.floor(value / TWO_32)
  for (let i = 0; i < 4; i++) {
    b[at + i] = high >>> (24 - 8 * i)
    b[at + 4 + i] = (value >>> 0) >>> (24 - 8 * i)
  }
}

export function readOrdered(b: Uint8Array, at: number): number {
  let value = 0
  for (let i = 0; i < 8; i++) value = value * 256 + b[at + i]!
  return value
}

/** A due item, copied out of the table into a reused buffer. */
export interface Due {
  kind: number
  name: Uint8Array
  nameEnd: number
}

export class ExpiryIndex {
  readonly table: Table
  /** The cached time of the first entry. Valid only while `#known` is true. */
  #dueAt: Millis = Infinity
  #known = false
  readonly #key = new Uint8Array(HEAD_BYTES + MAX_KEY_BYTES)
  readonly #due: Due = { kind: 0, name: new Uint8Array(MAX_KEY_BYTES), nameEnd: 0 }

  constructor(table: Table) {
    this.table = table
  }

  /** The earliest expiry time, or Infinity if the index is empty. */
  get dueAt(): Millis {
    if (!this.#known) {
      const first = this.#first()
      this.#dueAt = first === 0 ? Infinity : this.#timeOf(first)
      this.#known = true
    }
    return this.#dueAt
  }

  /** Invalidates the cached time after a snapshot has been loaded into the table. */
  loaded(): void {
    this.#known = false
  }

  /** Returns an entry's value, which is valid until the index changes. */
  valueOf(at: Millis, kind: number, name: Uint8Array): Uint8Array {
    const handle = this.table.find(this.#key, 0, this.#keyOf(at, kind, name, 0, name.length))
    return handle === 0 ? EMPTY_BYTES : this.table.valueOf(handle)
  }

  add(
    index: Index,
    at: Millis,
    kind: number,
    name: Uint8Array,
    start: number,
    end: number,
    value: Uint8Array = EMPTY_BYTES,
  ): void {
    const length = this.#keyOf(at, kind, name, start, end)
    const handle = this.table.find(this.#key, 0, length)
    this.table.put(handle, index, this.#key, 0, length, value, 0, value.length)
    if (at < this.#dueAt) this.#dueAt = at
  }

  /** Removes an entry if it exists. */
  remove(index: Index, at: Millis, kind: number, name: Uint8Array, start: number, end: number): void {
    const length = this.#keyOf(at, kind, name, start, end)
    const handle = this.table.find(this.#key, 0, length)
    if (handle === 0) return
    this.table.remove(handle, index)
    if (at <= this.#dueAt) this.#known = false
  }

  /** Returns whether `test` holds for any entry that is due at or before `now`. */
  someDue(now: Millis, test: (kind: number, name: Uint8Array) => boolean): boolean {
    let found = false
    this.table.scan(this.#key, 0, 0, false, (handle) => {
      if (this.#timeOf(handle) > now) return false
      const key = this.table.keyOf(handle)
      found = test(key[HEAD_BYTES - 1]!, key.subarray(HEAD_BYTES))
      return !found
    })
    return found
  }

  /**
   * Removes and returns the first entry if it is due at `now`. The result is valid until the next call. The entry of a
   * session or a lock stays, until its own table removes or postpones it.
   */
  takeDue(index: Index, now: Millis): Due | undefined {
    if (this.dueAt > now) return undefined
    const { table } = this
    const key = table.keyOf(this.#first())
    const due = this.#due
    due.kind = key[ID_BYTES]!
    due.nameEnd = key.length - HEAD_BYTES
    due.name.set(key.subarray(HEAD_BYTES))
    if (due.kind === EXPIRY_SESSION || due.kind === EXPIRY_LOCK) return due
    table.remove(table.find(key, 0, key.length), index)
    this.#known = false
    return due
  }

  #first(): number {
    let first = 0
    this.table.scan(this.#key, 0, 0, false, (handle) => {
      first = handle
      return false
    })
    return first
  }

  #timeOf(handle: number): Millis {
    return readOrdered(this.table.pageOf(handle), this.table.keyOffset(handle))
  }

  #keyOf(at: Millis, kind: number, name: Uint8Array, start: number, end: number): number {
    writeOrdered(this.#key, 0, at)
    this.#key[ID_BYTES] = kind
    copyRange(name, start, end, this.#key, HEAD_BYTES)
    return HEAD_BYTES + end - start
  }
}
