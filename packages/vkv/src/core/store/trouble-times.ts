// What the store remembers of the cluster's trouble, and how each event changes that (PROTOCOL 6, rule G2).
import type { Millis, ShortTrouble } from '@coppice/protocol'

/** A holder is kept for at most this much serving time after its own deadline. */
export const MAX_GRACE_MS = 60_000
/** A stall is an outage from this length on. Its beginning counts as serving time, so repeated stalls use up the grace. */
export const OUTAGE_FROM_MS = 3_000
/** Short trouble keeps a holder this long past its own deadline, which lets a client move to another server. */
const SHORT_GRACE_MS = 2_000
/** The grace after a stall is the stall's length, plus this much for the renewals that have waited. */
const AFTER_STALL_MS = 500
/** A series of late renewals earns its own length and this much, up to the short grace. */
const AFTER_LATE_MS = 800
/** Late renewals that go on for this long are a reconnection storm. */
const STORM_FROM_MS = 3_000

/** The fields are log times, or 0 for never. They are stored in this order. */
export const NO_TROUBLE = {
  /** The switch to vkv/10, or 0 if there were no locks then. */
  enabledAt: 0,
  /** The last logged trouble that has restarted all TTLs. */
  loggedAt: 0,
  /** All TTLs count from here: the end of that trouble, which late renewals move. */
  restartAt: 0,
  /** The end of the last outage. */
  outageAt: 0,
  /** The sum of all outages. Serving time is log time minus this. */
  outageMs: 0,
  /** The last logged short trouble. Until there is one (vkv/11), this field and the following ones are not stored. */
  shortAt: 0,
  /** The TTLs of etcd leases count from here: the last failure or stop of a primary. */
  failoverAt: 0,
  /** The beginning and the end of the last stall whose grace exceeds the short grace. */
  stallFrom: 0,
  stallTo: 0,
  /** The first and the last of the latest series of late renewals. */
  lateFrom: 0,
  lateTo: 0,
}

export type TroubleTimes = Readonly<typeof NO_TROUBLE>

/** Adds trouble that lasts until `now`. The group has served nobody since `stalledAt`. */
export function withTrouble(times: TroubleTimes, now: Millis, stalledAt: Millis, short?: ShortTrouble): TroubleTimes {
  const next = { ...times }
  if (short === undefined || now - stalledAt >= OUTAGE_FROM_MS) {
    next.loggedAt = now
    next.restartAt = now
    const addedMs = now - Math.max(stalledAt + OUTAGE_FROM_MS, times.outageAt)
    return addedMs < 0 ? next : { ...next, outageAt: now, outageMs: times.outageMs + addedMs }
  }
  next.shortAt = now
  if (short === 'failover') next.failoverAt = now
  if (now - stalledAt + AFTER_STALL_MS > SHORT_GRACE_MS) {
    const continues = times.stallTo > 0 && stalledAt < times.stallTo + AFTER_STALL_MS
    next.stallFrom = continues ? times.stallFrom : stalledAt
    next.stallTo = now
  }
  return next
}

/**
 * Adds the renewal of a holder that is past its own deadline, which shows that others may still be on their way. Returns
 * `times` itself if no recent trouble explains the delay.
 */
export function withLateRenewal(times: TroubleTimes, now: Millis): TroubleTimes {
  const isWithin = (at: Millis, ms: Millis): boolean => at > 0 && now < at + ms
  if (isWithin(times.loggedAt, MAX_GRACE_MS)) return { ...times, restartAt: now }
  if (!isWithin(times.shortAt, MAX_GRACE_MS)) return times
  const lateFrom = isWithin(times.lateTo, SHORT_GRACE_MS) ? times.lateFrom : now
  if (now - lateFrom >= STORM_FROM_MS) return { ...times, loggedAt: times.shortAt, restartAt: now }
  return { ...times, lateFrom, lateTo: now }
}

/** The time until which trouble keeps a holder with its own `deadline`, before the bound of rule G3 is applied. */
export function keptUntil(times: TroubleTimes, deadline: Millis, ttlMs: Millis, isLease: boolean): Millis {
  // No grace exceeds a new TTL, so trouble before the last renewal has no effect.
  const after = (at: Millis, limit = Infinity): Millis => (at === 0 ? 0 : Math.min(at + ttlMs + 1, limit))
  return Math.max(
    after(times.restartAt),
    isLease ? after(times.failoverAt) : 0,
    after(times.shortAt, deadline + SHORT_GRACE_MS),
    after(times.stallTo, deadline + times.stallTo - times.stallFrom + AFTER_STALL_MS),
    after(times.lateTo, times.lateTo + Math.min(SHORT_GRACE_MS, times.lateTo - times.lateFrom + AFTER_LATE_MS)),
  )
}
