// Parses the durations in the options of calls. An error names the option.
import { CoppiceError, parseDuration, shownDuration, type Duration } from '@coppice/protocol'

/** Converts a duration to milliseconds. `what` names the option in the error. */
export function durationMs(duration: Duration, what: string): number {
  const ms = parseDuration(duration)
  if (ms !== undefined) return ms
  throw new CoppiceError(
    `${what}: ${shownDuration(duration)} is not a valid duration (use a number of milliseconds, or text with a unit: '10s', '5m')`,
    {
      code: 'INVALID_ARGUMENT',
      outcome: 'not-applied',
    },
  )
}
