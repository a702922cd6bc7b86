// Computes how long a client can rely on a resource that expires in the log's time (PROTOCOL 9), which runs on the
// primary's clock.
import { DEFAULT_PARAMS, type Millis, type Params } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'

/**
 * The time for which a process can rely on its session, from just before it was opened or kept alive. The log's time
 * runs on the primary's clock and the client's on its own, and each is off by at most the drift (A1). An operation that
 * depends on the log's time is stamped no earlier than it arrived.
 */
export function safeSessionMs(ttlMs: Millis, params: Pick<Params, 'drift'>): Millis {
  return (ttlMs * (1 - params.drift)) / (1 + params.drift)
}

/**
 * The same for the holder of a lock or of cached values, less a margin for older servers. They stamp an operation with
 * the time at which its log record was begun, up to T_fail before it arrived. For a ttl below four times T_fail, the
 * margin is a quarter of the ttl.
 */
export function safeTtlMs(ttlMs: Millis, params: Pick<Params, 'drift' | 'failMs'>): Millis {
  return safeSessionMs(ttlMs, params) - Math.min(params.failMs, ttlMs / 4)
}

/** The timing parameters of the group, as this clerk knows them. */
export function paramsOf(clerk: ClerkLike): Params {
  return clerk.configuration?.params ?? DEFAULT_PARAMS
}
