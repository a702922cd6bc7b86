// Restarts the TTL of etcd leases after an outage (vkv/9 only; PROTOCOL 6, rule G4). While a lease is near its expiry, the
// store asks for ticks at short intervals. A primary logs them only while its group commits, so a long gap between
// two ticks is a time in which the holder could not renew.
//
//   u8 CHECKED                → u53 the time of the last tick that found a lease near its expiry
//   u8 NEAR · time · session  → nothing         the lease is near its expiry from that time on
//
// A lease has one NEAR row, except between a restart of its TTL and the next renewal by its holder.
import { OUTAGE_CHECK_MS, readU53, writeU53, type Index, type Millis } from '@coppice/protocol'
import type { Job } from '@coppice/replica'
import { ID_BYTES, readOrdered, writeOrdered } from '../../table/expiry-index.ts'
import { keysFrom } from '../../table/keys-from.ts'
import type { Table } from '../../table/table.ts'
import type { EtcdState } from '../etcd-state.ts'
import type { SessionTable } from '../lifetimes/session-table.ts'

const CHECKED = Uint8Array.of(0xfe)
const NEAR = Uint8Array.of(0xff)
const NEAR_KEY_BYTES = 1 + 2 * ID_BYTES

/** A lease is near its expiry in the second half of its TTL, but for at most this long. Most clients renew earlier. */
const MAX_NEAR_MS = 30_000
/** An outage is a gap of half the lease's TTL, within these bounds. An ordinary failover is below the upper one. */
const MIN_OUTAGE_MS = 2 * OUTAGE_CHECK_MS
const MAX_OUTAGE_MS = 3_000
/** A gap that is shorter by less than this counts too, because it leaves the holder no time to renew. */
const RENEWAL_MS = 500

export class LeaseGrace {
  /** Whether the group's version has this rule. */
  isEnabled = false
  readonly #table: Table
  readonly #etcd: EtcdState
  readonly #sessions: SessionTable
  readonly #key = new Uint8Array(NEAR_KEY_BYTES).fill(NEAR[0]!)
  /** Copies of the first NEAR row's time and of the CHECKED row. */
  #nearAt: Millis = Infinity
  #checkedAt: Millis = 0

  constructor(table: Table, etcd: EtcdState, sessions: SessionTable) {
    this.#table = table
    this.#etcd = etcd
    this.#sessions = sessions
    sessions.onExpiryChange = (index, session, ttlMs, before, after) => {
      if (!this.isEnabled || !etcd.enabled || etcd.leaseOf(session) === 0n) return
      this.#remove(index, session, nearFrom(before, ttlMs))
      if (after !== Infinity) this.#add(index, session, nearFrom(after, ttlMs))
    }
  }

  /** The log time from which some lease is near its expiry, or Infinity. */
  get nearAt(): Millis {
    return this.#nearAt
  }

  get dueAt(): Millis {
    return Math.max(this.#nearAt, this.#checkedAt + OUTAGE_CHECK_MS)
  }

  /** Must be called after the tables have been loaded from a snapshot. */
  loaded(): void {
    const handle = this.#table.find(CHECKED, 0, 1)
    this.#checkedAt = handle === 0 ? 0 : readU53(this.#table.valueOf(handle), 0)
    this.#findFirst()
  }

  /** Applies the rule to the existing leases, when the entry `index` switches the version. */
  enableAt(index: Index, now: Millis): void {
    if (this.isEnabled) return
    this.isEnabled = true
    const leases = this.#etcd.leaseIds()
    for (const id of leases) this.granted(index, this.#etcd.sessionOf(id))
    // No ticks were asked for until now, so their absence is no outage.
    if (leases.length > 0) this.#checked(index, now)
  }

  /** Removes the rows, when the entry `index` switches to vkv/10. */
  disableAt(index: Index): void {
    for (const key of keysFrom(this.#table, CHECKED, () => true))
      this.#table.remove(this.#table.find(key, 0, key.length), index)
    this.isEnabled = false
    this.loaded()
  }

  granted(index: Index, session: Index): void {
    const sessions = this.#sessions
    if (this.isEnabled) this.#add(index, session, nearFrom(sessions.expiryOf(session), sessions.ttlOf(session)))
  }

  /** Must run in each tick before anything expires. */
  *tick(index: Index, now: Millis): Job {
    if (now < this.#nearAt) return
    const table = this.#table
    if (now - this.#checkedAt >= MIN_OUTAGE_MS)
      for (const key of keysFrom(table, NEAR, (handle) => readOrdered(table.keyOf(handle), 1) <= now)) {
        const session = readOrdered(key, 1 + ID_BYTES)
        const ttlMs = this.#sessions.ttlOf(session)
        const gapMs = now - Math.max(this.#checkedAt, readOrdered(key, 1))
        if (gapMs >= Math.max(MIN_OUTAGE_MS, Math.min(MAX_OUTAGE_MS, ttlMs / 2 - RENEWAL_MS))) {
          this.#sessions.restart(index, now, session)
          // Only once, so that repeated outages do not keep the lease of a dead holder.
          this.#remove(index, session, nearFrom(this.#sessions.expiryOf(session), ttlMs))
        }
        yield
      }
    this.#checked(index, now)
  }

  #checked(index: Index, now: Millis): void {
    const table = this.#table
    const row = new Uint8Array(8)
    writeU53(row, 0, now)
    table.put(table.find(CHECKED, 0, 1), index, CHECKED, 0, 1, row, 0, row.length)
    this.#checkedAt = now
  }

  #add(index: Index, session: Index, at: Millis): void {
    this.#table.put(this.#find(session, at), index, this.#key, 0, NEAR_KEY_BYTES, this.#key, 0, 0)
    this.#nearAt = Math.min(this.#nearAt, at)
  }

  #remove(index: Index, session: Index, at: Millis): void {
    const handle = this.#find(session, at)
    if (handle === 0) return
    this.#table.remove(handle, index)
    if (at === this.#nearAt) this.#findFirst()
  }

  #find(session: Index, at: Millis): number {
    writeOrdered(this.#key, 1, at)
    writeOrdered(this.#key, 1 + ID_BYTES, session)
    return this.#table.find(this.#key, 0, NEAR_KEY_BYTES)
  }

  #findFirst(): void {
    this.#nearAt = Infinity
    this.#table.scan(NEAR, 0, 1, false, (handle) => {
      this.#nearAt = readOrdered(this.#table.keyOf(handle), 1)
      return false
    })
  }
}

function nearFrom(expiry: Millis, ttlMs: Millis): Millis {
  return expiry - Math.min(MAX_NEAR_MS, Math.floor(ttlMs / 2))
}
