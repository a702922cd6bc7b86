// Computes how long a client can rely on a resource, such as a lock or a session. Such a resource expires by the
// timestamps in the log (PROTOCOL 9), which come from the primary's clock.
import { DEFAULT_PARAMS, type Millis, type Params } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'

/**
 * Returns how long a process can rely on its session, counted from just before the process sent the request that opened
 * or renewed the session. The store measures the ttl on the primary's clock, and the client on its own clock. The rate
 * of each clock is off by at most `drift` (A1). The result assumes that the primary never gives a time-dependent
 * operation a timestamp earlier than the operation's arrival.
 */
export function safeSessionMs(ttlMs: Millis, params: Pick<Params, 'drift'>): Millis {
  return (ttlMs * (1 - params.drift)) / (1 + params.drift)
}

/**
 * Like `safeSessionMs`, but for a lock or for cached values, and reduced by a margin for older servers. An older server
 * stamps an operation with the start time of the log record (batch) that contains it. That time can be up to T_fail
 * (`failMs`) before the operation arrived. The margin is therefore T_fail, or a quarter of the ttl if that is less.
 */
export function safeTtlMs(ttlMs: Millis, params: Pick<Params, 'drift' | 'failMs'>): Millis {
  return safeSessionMs(ttlMs, params) - Math.min(params.failMs, ttlMs / 4)
}

/** The timing parameters of the group, as this clerk knows them. */
export function paramsOf(clerk: ClerkLike): Params {
  return clerk.configuration?.params ?? DEFAULT_PARAMS
}
