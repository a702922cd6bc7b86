// Keys that expire by TTL or with their session, whichever comes first. Other keys have no row here, so a store without
// expiring keys pays only for checking a count.
//
//   key → u53 expiry (0: no TTL) · u53 session (0: none)
import { readU53, Writer, type Index, type Millis } from '@coppice/protocol'
import { EXPIRY_KEY, type ExpiryIndex } from '../../table/expiry-index.ts'
import type { Table } from '../../table/table.ts'
import { KEPT_TTL } from '../../wire/operations/step-cursor.ts'
import { BOUND_KEY, endOf, type SessionTable } from './session-table.ts'

export class Lifetimes {
  readonly table: Table
  readonly #expiries: ExpiryIndex
  readonly #sessions: SessionTable
  readonly #record = new Writer(16)

  constructor(table: Table, expiries: ExpiryIndex, sessions: SessionTable) {
    this.table = table
    this.#expiries = expiries
    this.#sessions = sessions
  }

  /** Returns the session that the key is bound to, or 0. */
  sessionOf(key: Uint8Array, start: number, end: number): Index {
    const handle = this.table.find(key, start, end)
    return handle === 0 ? 0 : readU53(this.table.pageOf(handle), this.table.valueOffset(handle) + 8)
  }

  /**
   * Returns the time in ms for which the key is certain not to expire. The result is 0 for a key that is bound to a
   * session, because a session can be revoked at any time.
   */
  restMs(key: Uint8Array, start: number, end: number, now: Millis): Millis {
    const handle = this.table.count === 0 ? 0 : this.table.find(key, start, end)
    if (handle === 0) return Infinity
    const page = this.table.pageOf(handle)
    const at = this.table.valueOffset(handle)
    return readU53(page, at + 8) === 0 ? Math.max(0, readU53(page, at) - now) : 0
  }

  /** Returns the key's remaining TTL in ms, which is at least 1 while the key exists, or 0 if it has no TTL. */
  ttlMs(key: Uint8Array, start: number, end: number, now: Millis): Millis {
    const handle = this.table.count === 0 ? 0 : this.table.find(key, start, end)
    const expiry = handle === 0 ? 0 : readU53(this.table.pageOf(handle), this.table.valueOffset(handle))
    return expiry === 0 ? 0 : Math.max(1, Math.ceil(expiry - now))
  }

  /** Returns whether the key's TTL or the key's session expires at or before `now`. */
  isOver(key: Uint8Array, start: number, end: number, now: Millis): boolean {
    const handle = this.table.count === 0 ? 0 : this.table.find(key, start, end)
    if (handle === 0) return false
    const page = this.table.pageOf(handle)
    const at = this.table.valueOffset(handle)
    const expiry = readU53(page, at)
    const session = readU53(page, at + 8)
    return (expiry !== 0 && expiry <= now) || (session !== 0 && this.#sessions.expiryOf(session) <= now)
  }

  /**
   * Sets the TTL and the session of a key that was written at `now`. `ttlMs` is 0 for no TTL, or KEPT_TTL to keep the
   * current TTL. `session` is an existing session, or 0 for none. As an exception, KEPT_TTL with session 0 keeps the
   * current session too.
   */
  set(index: Index, now: Millis, ttlMs: Millis, session: Index, key: Uint8Array, start: number, end: number): void {
    if (ttlMs === KEPT_TTL && session === 0) return
    const { table } = this
    const handle = table.find(key, start, end)
    const kept = ttlMs === KEPT_TTL && handle !== 0 ? readU53(table.pageOf(handle), table.valueOffset(handle)) : 0
    const before = this.#release(handle, index, session, key, start, end)
    if (ttlMs === 0 && session === 0) {
      if (handle !== 0) table.remove(handle, index)
      return
    }
    const expiry = ttlMs > 0 ? endOf(now, ttlMs) : kept
    const w = this.#record
    w.reset()
    w.u53(expiry)
    w.u53(session)
    table.put(handle, index, key, start, end, w.buffer, 0, w.length)
    if (expiry !== 0) this.#expiries.add(index, expiry, EXPIRY_KEY, key, start, end)
    if (session !== 0 && session !== before) this.#sessions.bind(index, session, BOUND_KEY, key, start, end)
  }

  /** Removes the lifetime of a key that was deleted or no longer expires. */
  remove(index: Index, key: Uint8Array, start: number, end: number): void {
    const handle = this.table.find(key, start, end)
    if (handle === 0) return
    this.#release(handle, index, 0, key, start, end)
    this.table.remove(handle, index)
  }

  /**
   * Removes the key from the expiry index, and unbinds the key from its session unless that session equals `kept`.
   * Returns the key's previous session.
   */
  #release(handle: number, index: Index, kept: Index, key: Uint8Array, start: number, end: number): Index {
    if (handle === 0) return 0
    const page = this.table.pageOf(handle)
    const at = this.table.valueOffset(handle)
    const expiry = readU53(page, at)
    const session = readU53(page, at + 8)
    if (expiry !== 0) this.#expiries.remove(index, expiry, EXPIRY_KEY, key, start, end)
    if (session !== 0 && session !== kept) this.#sessions.unbind(index, session, BOUND_KEY, key, start, end)
    return session
  }
}
