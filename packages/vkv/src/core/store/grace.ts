// Postpones the expiry of holders after the cluster's own trouble (vkv/10; PROTOCOL 6, rules G2 and G3). A holder is a
// session, an etcd lease, a lock or a permit. It is examined only when it is due, so trouble costs no scan.
//
//   u8 TROUBLE → u53 for each field of `TroubleTimes`
//   the value of a holder's row in the expiry index: nothing, or u53 ttl · [u53 its own deadline in serving time]
import { EMPTY_BYTES, readU53, writeU53, type Index, type Millis, type ShortTrouble } from '@coppice/protocol'
import type { ExpiryIndex } from '../table/expiry-index.ts'
import type { Table } from '../table/table.ts'
import { keptUntil, MAX_GRACE_MS, NO_TROUBLE, OUTAGE_FROM_MS, withLateRenewal, withTrouble } from './trouble-times.ts'
import type { TroubleTimes } from './trouble-times.ts'

const TROUBLE = Uint8Array.of(0xfd)
const FIELDS = Object.keys(NO_TROUBLE) as (keyof TroubleTimes)[]
const VKV10_FIELDS = FIELDS.slice(0, FIELDS.indexOf('shortAt'))
/** An outage this shortly before the deadline of an etcd lease restarts its whole TTL, however long that is. */
const LEASE_RESTART_MS = 30_000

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
  /** A copy of the TROUBLE row. */
  #times: TroubleTimes = NO_TROUBLE

  constructor(table: Table, expiries: ExpiryIndex) {
    this.#table = table
    this.expiries = expiries
  }

  /** Must be called after the tables have been loaded from a snapshot. */
  loaded(): void {
    const handle = this.#table.find(TROUBLE, 0, 1)
    const numbers = handle === 0 ? [] : decode(this.#table.valueOf(handle))
    this.#times = Object.fromEntries(FIELDS.map((field, i) => [field, numbers[i] ?? 0])) as TroubleTimes
  }

  enableAt(index: Index, now: Millis, hasLocks: boolean): void {
    if (!this.isEnabled && hasLocks) this.#save(index, { ...NO_TROUBLE, enabledAt: now })
    this.isEnabled = true
  }

  /** Records trouble that lasts until `now`. The group has served nobody since `stalledAt`. */
  onTrouble(index: Index, now: Millis, stalledAt: Millis, short?: ShortTrouble): void {
    this.#save(index, withTrouble(this.#times, now, stalledAt, short))
  }

  /** Moves the recorded trouble with a clock that skips `ms`. The skipped time is no serving time. */
  skip(index: Index, ms: Millis): void {
    if (this.#table.find(TROUBLE, 0, 1) === 0) return
    const moved = FIELDS.map((field) => {
      const time = this.#times[field]
      return [field, time === 0 && field !== 'outageMs' ? 0 : time + ms]
    })
    this.#save(index, Object.fromEntries(moved) as TroubleTimes)
  }

  /** The value for the row of a lock that is taken or renewed. */
  rowOf(ttlMs: Millis): Uint8Array {
    return this.isEnabled ? encode([ttlMs]) : EMPTY_BYTES
  }

  /** Called before a renewal. Only the row of a holder that is past its own deadline has that deadline. */
  onRenewal(index: Index, now: Millis, { kind, name, expiry }: Holder): void {
    if (!this.#hadTrouble) return
    const row = this.expiries.valueOf(expiry, kind, name)
    if (row.length <= 8) return
    const ttlMs = readU53(row, 0)
    this.expiries.add(index, expiry, kind, name, 0, name.length, encode([ttlMs]))
    const times = withLateRenewal(this.#times, now)
    if (times !== this.#times) this.#save(index, times)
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

  get #hadTrouble(): boolean {
    return this.#times.loggedAt > 0 || this.#times.shortAt > 0
  }

  #examine({ kind, name, expiry, ttlMs: knownTtlMs, isLease = false }: Holder) {
    if (!this.#hadTrouble) return undefined
    const { enabledAt, outageAt, outageMs } = this.#times
    const [storedTtlMs, storedDeadline] = decode(this.expiries.valueOf(expiry, kind, name))
    // A lock that has not been renewed since the switch has at least the TTL that it had left then.
    const ttlMs = knownTtlMs ?? storedTtlMs ?? Math.max(0, expiry - enabledAt)
    const deadline = storedDeadline ?? Math.max(expiry, outageAt) - outageMs
    const restarts = isLease && outageAt > 0 && outageAt - outageMs >= deadline - LEASE_RESTART_MS
    const graceMs = restarts ? Math.max(MAX_GRACE_MS, OUTAGE_FROM_MS + ttlMs) : MAX_GRACE_MS
    const earned = keptUntil(this.#times, deadline + outageMs, ttlMs, isLease)
    const end = Math.max(expiry, Math.min(earned, deadline + outageMs + graceMs))
    return { end, ttlMs, deadline, isFirst: storedDeadline === undefined }
  }

  #save(index: Index, times: TroubleTimes): void {
    const row = encode((times.shortAt === 0 ? VKV10_FIELDS : FIELDS).map((field) => times[field]))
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
