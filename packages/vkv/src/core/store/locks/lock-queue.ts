// The wait queues of all locks. Each waiter has two rows in one table, so that every operation takes logarithmic time
// and snapshots capture the rows like keys.
//
//   place:  u8 1 · u16 n · name · u64 place            →  u53 session · owner    the FIFO queue, ordered by place
//   member: u8 2 · u64 session · u16 n · name · owner  →  u53 place · [u53 token]   the places to remove when a session ends
//
// The token, against whose limit the waiter counts, is stored from vkv/12 on. It outlasts the waiter's session.
// Numbers in keys are big-endian, so that byte order equals numeric order.
import { copyOfRange, readU53, Writer, TokenCounts, type Index } from '@coppice/protocol'
import { ID_BYTES, readOrdered, writeOrdered } from '../../table/expiry-index.ts'
import type { Table } from '../../table/table.ts'

const ROW_PLACE = 1
const ROW_MEMBER = 2
const MEMBER_NAME_AT = 1 + ID_BYTES + 2

export interface Waiter {
  /** The index of the entry that queued the waiter. */
  readonly place: Index
  /** The waiter loses its place when this session ends. */
  readonly session: Index
  readonly owner: Uint8Array
}
export interface Membership {
  readonly name: Uint8Array
  readonly owner: Uint8Array
}

export class LockQueue {
  readonly table: Table
  /** The waiters for all locks, by token. */
  readonly counts = new TokenCounts()
  readonly #key = new Writer(256)
  readonly #value = new Writer(128)

  constructor(table: Table) {
    this.table = table
  }

  /** The number of waiters for all locks. */
  get count(): number {
    return this.table.count / 2
  }

  /** Counts the waiters, after a snapshot has been loaded. */
  loaded(): void {
    this.table.scan(Uint8Array.of(ROW_MEMBER), 0, 1, false, (handle) => {
      this.counts.add(this.#tokenOf(handle), 1)
      return true
    })
  }

  add(index: Index, name: Uint8Array, waiter: Waiter, token: Index): void {
    this.counts.add(token, 1)
    this.#value.reset()
    this.#value.u53(waiter.session)
    this.#value.raw(waiter.owner)
    this.#placeKey(name, waiter.place)
    this.#put(index)
    this.#value.reset()
    this.#value.u53(waiter.place)
    if (token !== 0) this.#value.u53(token)
    this.#memberKey(waiter.session, name, waiter.owner)
    this.#put(index)
  }

  remove(index: Index, name: Uint8Array, waiter: Waiter): void {
    this.#placeKey(name, waiter.place)
    const place = this.#find()
    if (place !== 0) this.table.remove(place, index)
    this.#memberKey(waiter.session, name, waiter.owner)
    const handle = this.#find()
    if (handle === 0) return
    this.counts.add(this.#tokenOf(handle), -1)
    this.table.remove(handle, index)
  }

  #tokenOf(member: number): Index {
    const value = this.table.valueOf(member)
    return value.length > 8 ? readU53(value, 8) : 0
  }

  /** Returns the waiter at the head of the lock's queue, or the first one from the place `from` on. */
  first(name: Uint8Array, from: Index = 0): Waiter | undefined {
    this.#placeKey(name, from)
    const prefixEnd = this.#key.length - ID_BYTES
    const handle = this.#next(prefixEnd)
    if (handle === 0) return undefined
    const value = this.table.valueOf(handle)
    const place = readOrdered(this.table.pageOf(handle), this.table.keyOffset(handle) + prefixEnd)
    return { place, session: readU53(value, 0), owner: copyOfRange(value, 8, value.length) }
  }

  /**
   * Returns the owner's place in the lock's queue (the log index at which the owner was queued), or 0 if the owner is
   * not queued.
   */
  placeOf(session: Index, name: Uint8Array, owner: Uint8Array): Index {
    this.#memberKey(session, name, owner)
    const handle = this.#find()
    return handle === 0 ? 0 : readU53(this.table.pageOf(handle), this.table.valueOffset(handle))
  }

  /** Returns one of the session's waiters, or undefined if it has none. */
  someOf(session: Index): Membership | undefined {
    this.#begin(ROW_MEMBER)
    this.#ordered(session)
    const handle = this.#next(this.#key.length)
    if (handle === 0) return undefined
    const key = this.table.keyOf(handle)
    const nameEnd = MEMBER_NAME_AT + ((key[MEMBER_NAME_AT - 2]! << 8) | key[MEMBER_NAME_AT - 1]!)
    return { name: key.slice(MEMBER_NAME_AT, nameEnd), owner: key.slice(nameEnd) }
  }

  /**
   * Returns the first row whose key is at or after `#key` and shares the first `prefixBytes` bytes of `#key`. Returns 0
   * if there is no such row.
   */
  #next(prefixBytes: number): number {
    const { buffer, length } = this.#key
    let found = 0
    this.table.scan(buffer, 0, length, false, (handle) => {
      if (this.table.hasPrefix(handle, buffer, 0, prefixBytes)) found = handle
      return false
    })
    return found
  }

  #put(index: Index): void {
    const { buffer, length } = this.#key
    const handle = this.table.find(buffer, 0, length)
    this.table.put(handle, index, buffer, 0, length, this.#value.buffer, 0, this.#value.length)
  }

  #find(): number {
    return this.table.find(this.#key.buffer, 0, this.#key.length)
  }

  #placeKey(name: Uint8Array, place: Index): void {
    this.#begin(ROW_PLACE)
    this.#name(name)
    this.#ordered(place)
  }

  #memberKey(session: Index, name: Uint8Array, owner: Uint8Array): void {
    this.#begin(ROW_MEMBER)
    this.#ordered(session)
    this.#name(name)
    this.#key.raw(owner)
  }

  #begin(row: number): void {
    this.#key.reset()
    this.#key.u8(row)
  }

  /** Appends a name after its length, so that no encoded name is a prefix of another. */
  #name(name: Uint8Array): void {
    this.#key.u8(name.length >>> 8)
    this.#key.u8(name.length)
    this.#key.raw(name)
  }

  #ordered(value: number): void {
    const at = this.#key.grow(ID_BYTES)
    writeOrdered(this.#key.buffer, at, value)
  }
}
