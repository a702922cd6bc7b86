// Postpones the expiry of holders after the cluster's own trouble (vkv/10; PROTOCOL 6, rules G2 and G3). A holder is a
// session, an etcd lease, a lock or a permit. It is examined only when it is due, so trouble costs no scan.
//
//   u8 TROUBLE → u53 for each field of `Times`
//   the value of a holder's row in the expiry index: nothing, or u53 ttl · [u53 its own deadline in serving time]
import { EMPTY_BYTES, readU53, writeU53, type Index, type Millis } from '@coppice/protocol'
import type { ExpiryIndex } from '../table/expiry-index.js'
import type { Table } from '../table/table.js'

const TROUBLE = Uint8Array.of(0xfd)
/** A holder is kept for at most this much serving time after its own deadline. */
const MAX_GRACE_MS = 60_000
/** A stall is an outage from this length on. Its beginning counts as serving time, so repeated stalls use up the grace. */
const OUTAGE_FROM_MS = 3_000
/** An outage this shortly before the deadline of an etcd lease restarts its whole TTL, however long that is. */
const LEASE_RESTART_MS = 30_000

type Times = [
  /** The switch to vkv/10, or 0 if there were no locks then. */
  enabledAt: Millis,
  /** The last trouble that the primary has logged, or 0. */
  loggedAt: Millis,
  /** The end of that trouble, which late renewals move. */
  troubleAt: Millis,
  /** The end of the last outage, or 0. */
  outageAt: Millis,
  /** The sum of all outages. Serving time is log time minus this. */
  outageMs: Millis,
]

/** Identifies a holder's row in the expiry index. */
export interface Holder {
  readonly kind: number
  readonly name: Uint8Array
  readonly expiry: Millis
  /** Locks have their TTL only in that row. */
  readonly ttlMs?: Millis
  readonly isLease?: boolean
}

export class Grace {
  /** How often this process has kept a holder past its own deadline. */
  postponed = 0
  isEnabled = false
  readonly expiries: ExpiryIndex
  readonly #table: Table
  /** A copy of the TROUBLE row. Undefined until the store needs it. */
  #times: Times | undefined

  constructor(table: Table, expiries: ExpiryIndex) {
    this.#table = table
    this.expiries = expiries
  }

  /** Must be called after the tables have been loaded from a snapshot. */
  loaded(): void {
    const handle = this.#table.find(TROUBLE, 0, 1)
    this.#times = handle === 0 ? undefined : (decode(this.#table.valueOf(handle)) as Times)
  }

  enableAt(index: Index, now: Millis, hasLocks: boolean): void {
    if (!this.isEnabled && hasLocks) this.#save(index, [now, 0, 0, 0, 0])
    this.isEnabled = true
  }

  /** Records trouble that lasts until `now`. The group has served nobody since `stalledAt`. */
  onTrouble(index: Index, now: Millis, stalledAt: Millis): void {
    const [enabledAt, , , outageAt, outageMs] = this.#times ?? [0, 0, 0, 0, 0]
    const addedMs = now - Math.max(stalledAt + OUTAGE_FROM_MS, outageAt)
    this.#save(index, [enabledAt, now, now, addedMs < 0 ? outageAt : now, outageMs + Math.max(0, addedMs)])
  }

  /** The value for the row of a lock that is taken or renewed. */
  rowOf(ttlMs: Millis): Uint8Array {
    return this.isEnabled ? encode([ttlMs]) : EMPTY_BYTES
  }

  /** Called before a renewal. A holder that returns after its own deadline shows that others may still be on their way. */
  onRenewal(index: Index, now: Millis, { kind, name, expiry }: Holder): void {
    if (this.#times === undefined || this.#times[1] === 0) return
    const row = this.expiries.valueOf(expiry, kind, name)
    if (row.length <= 8) return
    this.expiries.add(index, expiry, kind, name, 0, name.length, encode([readU53(row, 0)]))
    const [enabledAt, loggedAt, , outageAt, outageMs] = this.#times
    if (now < loggedAt + MAX_GRACE_MS) this.#save(index, [enabledAt, loggedAt, now, outageAt, outageMs])
  }

  /** The time at which a holder expires without a renewal or further trouble. */
  endOf(holder: Holder): Millis {
    return this.#examine(holder)?.end ?? holder.expiry
  }

  /** Moves the row of a due holder and returns its new expiry, or returns 0 if the holder must expire. */
  postpone(index: Index, now: Millis, holder: Holder): Millis {
    const kept = this.#examine(holder)
    if (kept === undefined || kept.end <= now) return 0
    const { kind, name, expiry } = holder
    if (kept.isFirst) this.postponed++
    this.expiries.remove(index, expiry, kind, name, 0, name.length)
    this.expiries.add(index, kept.end, kind, name, 0, name.length, encode([kept.ttlMs, kept.deadline]))
    return kept.end
  }

  #examine({ kind, name, expiry, ttlMs: knownTtlMs, isLease }: Holder) {
    if (this.#times === undefined || this.#times[1] === 0) return undefined
    const [enabledAt, , troubleAt, outageAt, outageMs] = this.#times
    const row = decode(this.expiries.valueOf(expiry, kind, name))
    // A lock that has not been renewed since the switch has at least the TTL that it had left then.
    const ttlMs = knownTtlMs ?? row[0] ?? Math.max(0, expiry - enabledAt)
    const deadline = row[1] ?? Math.max(expiry, outageAt) - outageMs
    const restarts = isLease === true && outageAt > 0 && outageAt - outageMs >= deadline - LEASE_RESTART_MS
    const graceMs = restarts ? Math.max(MAX_GRACE_MS, OUTAGE_FROM_MS + ttlMs) : MAX_GRACE_MS
    const end = Math.max(expiry, Math.min(troubleAt + ttlMs + 1, deadline + outageMs + graceMs))
    return { end, ttlMs, deadline, isFirst: row[1] === undefined }
  }

  #save(index: Index, times: Times): void {
    const row = encode(times)
    this.#table.put(this.#table.find(TROUBLE, 0, 1), index, TROUBLE, 0, 1, row, 0, row.length)
    this.#times = times
  }
}

function encode(numbers: readonly number[]): Uint8Array {
  const row = new Uint8Array(8 * numbers.length)
  for (const [i, number] of numbers.entries()) writeU53(row, 8 * i, number)
  return row
}

function decode(row: Uint8Array): number[] {
  return Array.from({ length: row.length / 8 }, (_, i) => readU53(row, 8 * i))
}
