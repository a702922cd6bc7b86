// The times between which a session or a lease may expire, as the manual promises them ("When a holder expires"). The
// bounds deliberately share no code, constant or notion of a deadline with the store.
import type { Millis, ShortTrouble } from '@coppice/protocol'

const SHORT_GRACE_MS = 2_000
const AFTER_STALL_MS = 500
const MAX_GRACE_MS = 60_000
const OUTAGE_FROM_MS = 3_000

export interface Holder {
  readonly isLease: boolean
  readonly ttlMs: Millis
  /** One ttl after its last renewal. */
  readonly expiry: Millis
}

interface Period {
  readonly from: Millis
  readonly to: Millis
}

export class HolderBounds {
  /** The last outage or storm. */
  #restartAt: Millis = -Infinity
  /** The same, or a later renewal that may have been late. */
  #prolongedTo: Millis = -Infinity
  /** Other troubles. The group has served nobody for `stallMs` before each, counting adjacent stalls as one. */
  readonly #shorts: { readonly at: Millis; readonly stallMs: Millis; readonly kind: ShortTrouble }[] = []
  /** The periods in which the group has served nobody, in order. They do not overlap. */
  #stalls: Period[] = []
  /** The same without the first seconds of each, which the store may count against a holder. */
  #outages: Period[] = []

  /** Notes trouble that lasts until `now`. The group has served nobody since `stalledAt`. */
  trouble(now: Millis, stalledAt: Millis, short?: ShortTrouble): void {
    this.#stalls = withPeriod(this.#stalls, stalledAt, now)
    this.#outages = withPeriod(this.#outages, stalledAt + OUTAGE_FROM_MS, now)
    if (short === undefined || now - stalledAt >= OUTAGE_FROM_MS) {
      this.#restartAt = now
      this.#prolongedTo = now
      return
    }
    const adjacent = stalledAt < now ? this.#shorts.filter(({ at }) => stalledAt < at + AFTER_STALL_MS) : []
    const from = Math.min(stalledAt, ...adjacent.map(({ at, stallMs }) => at - stallMs))
    this.#shorts.push({ at: now, stallMs: now - from, kind: short })
  }

  /** Notes a renewal that may have come after its holder's expiry. Trouble may then be going on. */
  lateRenewal(now: Millis): void {
    if (now < Math.max(this.#restartAt, this.#shorts.at(-1)?.at ?? -Infinity) + MAX_GRACE_MS) this.#prolongedTo = now
  }

  /** A holder that renews before this time keeps what it holds. */
  earliest(holder: Holder): Millis {
    const end = this.#keptUntil(holder, this.#restartAt, () => holder.expiry + SHORT_GRACE_MS)
    return Math.min(end, later(holder.expiry, MAX_GRACE_MS, this.#outages))
  }

  /** A dead holder is freed by this time. No workload lets a lease of over a minute expire. */
  latest(holder: Holder): Millis {
    const lateBy = (ms: Millis): Millis => later(holder.expiry, ms, this.#stalls)
    const afterShort = (stallMs: Millis): Millis => lateBy(Math.max(SHORT_GRACE_MS, stallMs + AFTER_STALL_MS))
    return Math.min(this.#keptUntil(holder, this.#prolongedTo, afterShort), lateBy(MAX_GRACE_MS))
  }

  /** No trouble gives more than a whole ttl. `afterShort` is the limit after trouble that does not restart the ttl. */
  #keptUntil({ expiry, isLease, ttlMs }: Holder, restartAt: Millis, afterShort: (stallMs: Millis) => Millis): Millis {
    let end = Math.max(expiry, restartAt + ttlMs + 1)
    for (const { at, stallMs, kind } of this.#shorts) {
      const limit = isLease && kind === 'failover' ? Infinity : afterShort(stallMs)
      end = Math.max(end, Math.min(at + ttlMs + 1, limit))
    }
    return end
  }
}

/** The time that is `ms` after `start`, not counting the periods. */
function later(start: Millis, ms: Millis, periods: readonly Period[]): Millis {
  let end = start + ms
  for (const { from, to } of periods) if (from < end) end += Math.max(0, to - Math.max(from, start))
  return end
}

/** Adds a period that ends last, and merges it with those that it overlaps. */
function withPeriod(periods: Period[], from: Millis, to: Millis): Period[] {
  if (from >= to) return periods
  const earlier = periods.filter((period) => period.to < from)
  return [...earlier, { from: Math.min(from, periods[earlier.length]?.from ?? from), to }]
}
