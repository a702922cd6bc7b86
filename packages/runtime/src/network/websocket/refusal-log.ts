// Limits the log lines about refusals that a misconfigured client or proxy repeats with every attempt.
import type { OnRefused } from '../link/channel.ts'
import { monotonicMs } from '../../process/time/timers.ts'

const INTERVAL_MS = 30_000
/** The most reasons that are reported in one interval. */
const MAX_REASONS = 16

/** Reports each reason once per interval. The next report counts the refusals that were left out. */
export function rateLimited(onRefused: OnRefused, nowMs = monotonicMs): OnRefused {
  const reported = new Set<string>()
  let startedAt = -Infinity
  let omitted = 0
  return (from, reason, code) => {
    const isNewInterval = nowMs() - startedAt >= INTERVAL_MS
    if (isNewInterval) {
      reported.clear()
      startedAt = nowMs()
    }
    if (reported.has(reason) || reported.size === MAX_REASONS) return void omitted++
    reported.add(reason)
    onRefused(
      from,
      isNewInterval && omitted > 0 ? `${reason} (${omitted} earlier refusals were not logged)` : reason,
      code,
    )
    if (isNewInterval) omitted = 0
  }
}
