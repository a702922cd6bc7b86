// Exponential backoff, for every retry loop of clients and servers.
import type { Millis } from '../cluster/ids.ts'
import type { Random } from '../contracts/ports.ts'

/** Caps the exponent of the backoff, so that the delay stays finite after any number of attempts. */
const MAX_DOUBLINGS = 40

/**
 * The delay after `attempt` earlier failures: `baseMs` · 2^attempt, at most `maxMs`. With `random`, jitter reduces the
 * delay to between 50 % and 100 % of that value.
 */
export function backoffMs(attempt: number, baseMs: Millis, maxMs: Millis = Infinity, random?: Random): Millis {
  const full = Math.min(maxMs, baseMs * 2 ** Math.min(attempt, MAX_DOUBLINGS))
  return random === undefined ? full : full * (0.5 + random() / 2)
}
