// Maps any time to live to one that the KV store accepts.
import { MAX_TTL_MS } from '@coppice/protocol'

/**
 * The `ttl` option for a time to live of `ms`: whole milliseconds, from 1 ms to ten years. The result is undefined (the
 * key does not expire) if `ms` is undefined, null, NaN or Infinity.
 */
export function storedTtl(ms: number | null | undefined): number | undefined {
  if (ms === undefined || ms === null || Number.isNaN(ms) || ms === Infinity) return undefined
  return Math.min(Math.max(Math.ceil(ms), 1), MAX_TTL_MS)
}

/** Whether a value with this time to live has expired before it is written. */
export function hasExpired(ms: number | null | undefined): boolean {
  return typeof ms === 'number' && ms <= 0
}
