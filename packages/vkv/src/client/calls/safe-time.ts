// For how long a client may believe in what the log's time ends (PROTOCOL 9): that runs on the
// primary's clock.
import { DEFAULT_PARAMS, type Millis, type Params } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'

/**
 * For how long, from the moment before it was opened or kept alive, a session's process may believe
 * in it. The log's time runs on the primary's clock and ours on our own, each off by at most the
 * drift (A1); what depends on the log's time is stamped no earlier than it arrived.
 */
export function safeSessionMs(ttlMs: Millis, params: Pick<Params, 'drift'>): Millis {
  return (ttlMs * (1 - params.drift)) / (1 + params.drift)
}

/**
 * The same for the holder of a lock or of cached values, less a margin for older servers. Those stamp
 * its operations with the time at which the log record was begun, up to T_fail before they arrived.
 * A ttl below four times that keeps a quarter of itself in hand.
 */
export function safeTtlMs(ttlMs: Millis, params: Pick<Params, 'drift' | 'failMs'>): Millis {
  return safeSessionMs(ttlMs, params) - Math.min(params.failMs, ttlMs / 4)
}

/** Timing of the group that this clerk knows. */
export function paramsOf(clerk: ClerkLike): Params {
  return clerk.configuration?.params ?? DEFAULT_PARAMS
}
