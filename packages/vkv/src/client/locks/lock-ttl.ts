// The time for which a lock lasts after its last renewal.
import type { Duration, Millis } from '@coppice/protocol'
import { durationMs } from '../calls/duration.ts'
import { invalid } from '../values/codecs.ts'

export const DEFAULT_TTL_MS = 10_000
/**
 * The minimum ttl of a lock. A lock's signal is aborted some time before the ttl expires, and a shorter ttl would leave
 * no time to renew the lock before the abort.
 */
export const MIN_TTL_MS = 200
export const MAX_TTL_MS = 24 * 3_600_000

/** Throws INVALID_ARGUMENT. */
export function lockTtlMs(ttl: Duration | undefined): Millis {
  const ttlMs = Math.round(ttl === undefined ? DEFAULT_TTL_MS : durationMs(ttl, 'ttl'))
  if (ttlMs >= MIN_TTL_MS && ttlMs <= MAX_TTL_MS) return ttlMs
  throw invalid(`a ttl of ${ttlMs} ms is not between 200 ms and 24 h`)
}
