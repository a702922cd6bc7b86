// The bounds within which a group's failure timeout follows the measured behaviour of its servers (PROTOCOL 2.8). They
// affect only when members are replaced, never what is safe.
import * as z from 'zod/mini'
import type { Params } from './params.ts'

/** The longest timeout that an operator may set, in ms. */
const LONGEST_MS = 600_000
const ms = z.number().check(z.gte(0))

/** The zod schema of the bounds that an operator has set. */
export const timeoutBoundsSchema = z.strictObject({
  minFailMs: z.optional(ms),
  maxFailMs: z.optional(ms),
  slowMs: z.optional(ms),
})
/** The zod schema of a change of timeouts. */
export const timeoutsChangeSchema = z.strictObject({
  ...timeoutBoundsSchema.shape,
  failMs: z.optional(ms),
  reset: z.optional(z.boolean()),
})

/** The timeouts by which the config leader judges the members of a group, in ms. */
export interface Timeouts {
  /** A member that is silent for this long is replaced, unless one of the two bounds applies. */
  readonly failMs: number
  /** The shortest timeout. It applies to a member that stops during steady writes, while all other servers are prompt. */
  readonly minFailMs: number
  /** The longest timeout. It applies when the config leader or most other servers are slow too. */
  readonly maxFailMs: number
  /** A member that keeps delaying writes by this much, and far more than the others do, is removed. 0 means never. */
  readonly slowMs: number
}

/** New values for some of a group's timeouts. `reset` first restores the defaults of all but `failMs`. */
export type TimeoutsChange = { readonly [Name in keyof Timeouts]?: number | undefined } & {
  readonly reset?: boolean | undefined
}

/** The part of a group's register that determines its timeouts. */
export interface StoredTimeouts {
  readonly params: Params
  readonly timeouts?: Omit<TimeoutsChange, 'failMs' | 'reset'> | undefined
}

/** Returns a group's timeouts: those that an operator has set, and the defaults of the others. */
export function timeoutsOf({ params: { failMs, renewMs }, timeouts }: StoredTimeouts): Timeouts {
  return {
    failMs,
    minFailMs: timeouts?.minFailMs ?? Math.min(failMs, Math.max(200, (4 / 3) * renewMs)),
    maxFailMs: timeouts?.maxFailMs ?? 4 * failMs,
    slowMs: timeouts?.slowMs ?? 50,
  }
}

/** Applies a change. A register without bounds has no `timeouts` field. */
export function withTimeouts<S extends StoredTimeouts>(state: S, { failMs, reset, ...given }: TimeoutsChange): S {
  const { timeouts: before, ...rest } = state
  const set = Object.entries(given).filter(([, value]) => value !== undefined)
  const timeouts = { ...(reset === true ? {} : before), ...Object.fromEntries(set) }
  const params = { ...state.params, failMs: failMs ?? state.params.failMs }
  return { ...rest, params, ...(Object.keys(timeouts).length === 0 ? {} : { timeouts }) } as unknown as S
}

/** Returns the reason why a group cannot have these timeouts, or undefined if it can. */
export function timeoutsProblem(state: StoredTimeouts): string | undefined {
  const { failMs, minFailMs, maxFailMs } = timeoutsOf(state)
  const { leaseMs, renewMs, sealWaitMs } = state.params
  const leastMs = Math.max(leaseMs, sealWaitMs + 1)
  if (failMs < leastMs) return `the failure timeout (${failMs} ms) must be at least the lease duration (${leastMs} ms)`
  if (failMs > LONGEST_MS) return `the failure timeout (${failMs} ms) must be at most ${LONGEST_MS} ms`
  if (minFailMs > failMs)
    return `the shortest timeout (${minFailMs} ms) must be at most the failure timeout (${failMs} ms)`
  if (maxFailMs < failMs)
    return `the longest timeout (${maxFailMs} ms) must be at least the failure timeout (${failMs} ms)`
  if (minFailMs < renewMs)
    return `the shortest timeout (${minFailMs} ms) must be at least the interval between reports (${renewMs} ms)`
  return undefined
}
