// Computes how long a client can rely on a resource that expires in the log's time (PROTOCOL 9), which runs on the
// primary's clock.
import { DEFAULT_PARAMS, type Millis, type Params } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'

/**
 * Returns how long a process can rely on its session, counted from just before it sent the request that opened or
 * renewed the session. The log's time runs on the primary's clock and the client's time on the client's clock, and each
 * clock is off by at most the drift (A1). The result relies on the primary never giving an operation that depends on
 * the log's time a timestamp earlier than its arrival.
 */
export function safeSessionMs(ttlMs: Millis, params: Pick<Params, 'drift'>): Millis {
  return (ttlMs * (1 - params.drift)) / (1 + params.drift)
}

/**
 * Like `safeSessionMs`, but for a lock or for cached values, and reduced by a margin for older servers. An older server
 * gives an operation the time at which its log record was begun, which can be up to T_fail before the operation
 * arrived. The margin is therefore T_fail, or a quarter of the ttl if that is less.
 */
export function safeTtlMs(ttlMs: Millis, params: Pick<Params, 'drift' | 'failMs'>): Millis {
  return safeSessionMs(ttlMs, params) - Math.min(params.failMs, ttlMs / 4)
}

/** The timing parameters of the group, as this clerk knows them. */
export function paramsOf(clerk: ClerkLike): Params {
  return clerk.configuration?.params ?? DEFAULT_PARAMS
}
