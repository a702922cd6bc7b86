// Computes how long a client can rely on a resource, such as a lock or a session. Such a resource expires by the
// timestamps in the log (PROTOCOL 9), which come from the primary's clock.
import { DEFAULT_PARAMS, type Millis, type Params } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'

/**
 * Returns how long a process can rely on a lock, a session or a cached value, counted from just before it sent the request
 * that obtained or renewed it. The store measures the ttl on the primary's clock, and the client on its own clock. The
 * rate of each clock is off by at most `drift` (A1). The primary gives no such request a timestamp earlier than its
 * arrival (`readsTime`), except that it rounds down to a whole millisecond.
 */
export function safeTtlMs(ttlMs: Millis, params: Pick<Params, 'drift'>): Millis {
  return ((ttlMs - 1) * (1 - params.drift)) / (1 + params.drift)
}

/** The timing parameters of the group, as this clerk knows them. */
export function paramsOf(clerk: ClerkLike): Params {
  return clerk.configuration?.params ?? DEFAULT_PARAMS
}
