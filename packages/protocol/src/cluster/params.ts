// The timing parameters of a group (PROTOCOL 2, 3). They are chosen at bootstrap and stored in the group's
// configuration, so that all servers use the same values. The relations between them that safety and liveness require
// are checked when the parameters are created.
import * as z from 'zod/mini'

/** The affinity settings: whether, and after what delays, the primary moves to the zone from which most writes come. */
export const affinitySchema = z.strictObject({
  mode: z.enum(['off', 'auto']),
  /** The time for which a zone must send the most writes before the primary moves to that zone, in ms. */
  windowMs: z.number().check(z.positive()),
  /** The minimum time between two handovers for affinity, in ms. */
  pauseMs: z.number().check(z.positive()),
  /** After an operator has chosen the primary, affinity does not move the primary for this many ms. */
  operatorMs: z.number().check(z.positive()),
})
export type Affinity = z.infer<typeof affinitySchema>
/** The default affinity settings. Affinity is off until an operator turns it on. */
export const DEFAULT_AFFINITY: Affinity = { mode: 'off', windowMs: 30_000, pauseMs: 60_000, operatorMs: 600_000 }

export const paramsSchema = z.strictObject({
  /** ρ: the maximum rate at which any monotonic clock drifts from real time (A1). */
  drift: z.number().check(z.gte(0), z.lte(0.2)),
  /** D: the duration of a lease by the granter's clock, in ms. */
  leaseMs: z.number().check(z.positive()),
  /** The interval at which a replica renews its lease, in ms (± 20 %). */
  renewMs: z.number().check(z.positive()),
  /** T_fail: the time in ms after which a member is replaced if it is silent or its disk is stuck. */
  failMs: z.number().check(z.positive()),
  /**
   * The time for which the config leader waits for seal replies from members that are not known to be dead, in ms. For
   * members that will also be in the next epoch, the leader waits `failMs` instead (PROTOCOL 2.3).
   */
  sealWaitMs: z.number().check(z.positive()),
  /**
   * Whether reads may rely on leases. If false, a replica must ping all members before each read, or the read must go
   * through the log.
   */
  leaseReads: z.boolean(),
  /**
   * An automatic reconfiguration never reduces the group below this number of members. null means a majority of the
   * wanted number of members.
   */
  minReplicas: z.nullable(z.int().check(z.gte(1))),
  /** A client session that is idle for longer than this many ms, by the log's time, is removed. */
  clerkTtlMs: z.number().check(z.positive()),
  affinity: z._default(affinitySchema, DEFAULT_AFFINITY),
})
/** The timing parameters of a group, the same at all its servers. `paramsProblem` validates them. */
export type Params = z.infer<typeof paramsSchema>

/** The default timing. New groups get shorter leases; see `paramsOfNewGroup`. */
export const DEFAULT_PARAMS: Params = {
  drift: 0.05,
  leaseMs: 800,
  renewMs: 200,
  failMs: 1_000,
  sealWaitMs: 50,
  leaseReads: true,
  minReplicas: null,
  clerkTtlMs: 600_000,
  affinity: DEFAULT_AFFINITY,
}

/**
 * The default timing of a new group. Its leases are short, because a failover waits for a dead member's lease to
 * expire.
 */
export const NEW_GROUP_PARAMS: Params = { ...DEFAULT_PARAMS, leaseMs: 450, renewMs: 150 }

/**
 * Returns the timing of a new group with these overrides. If the overrides are incompatible with the short leases of
 * NEW_GROUP_PARAMS, the longer defaults are used instead.
 */
export function paramsOfNewGroup(given: Partial<Params> = {}): Params {
  const params = { ...NEW_GROUP_PARAMS, ...given }
  return paramsProblem(params) === undefined ? params : { ...DEFAULT_PARAMS, ...given }
}

/** A quiescent replica of a process's first group sends at least this many reports per failure timeout. */
export const IDLE_REPORTS_PER_FAIL_MS = 3

/** D_r: the duration of a lease by the holder's clock (L4), which is D (1−ρ)/(1+ρ). */
export function holderLeaseMs(params: Params): number {
  return (params.leaseMs * (1 - params.drift)) / (1 + params.drift)
}

/** Returns the reason why these parameters are inconsistent, or undefined if they are valid. */
export function paramsProblem(p: Params): string | undefined {
  if (p.failMs < p.leaseMs) return `failMs (${p.failMs}) must be at least leaseMs (${p.leaseMs})`
  if (p.renewMs * 1.2 * 2 > holderLeaseMs(p))
    return `renewMs (${p.renewMs}) must be short enough for two renewals within leaseMs`
  if (p.sealWaitMs >= p.failMs) return `sealWaitMs (${p.sealWaitMs}) must be below failMs (${p.failMs})`
  return undefined
}

/** Timing of the config service's own election (P5); the same on every config server. */
export const electionSchema = /* @__PURE__ */ (() =>
  z.strictObject({
    heartbeatMs: z.number().check(z.positive()),
    /** The config leader steps down if no quorum has confirmed its leadership for this many ms. */
    stepDownMs: z.number().check(z.positive()),
    /** The shortest election timeout, in ms. Each timeout is chosen at random between this value and twice this value. */
    timeoutMs: z.number().check(z.positive()),
  }))()
/** Timing of the config service's own election (P5); the same on every config server. */
export type ElectionParams = z.infer<typeof electionSchema>
/** The default timing of the config service's leader election. */
export const DEFAULT_ELECTION: ElectionParams = { heartbeatMs: 100, stepDownMs: 700, timeoutMs: 700 }
