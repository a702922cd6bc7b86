// The defaults of a clerk.
import { CLERK_WINDOW, DEFAULT_GROUP } from '@coppice/protocol'
import type { GroupName } from '@coppice/protocol'
import type { ClerkOptions } from './api.ts'

export const DEFAULT_TIMEOUT_MS = 10_000
export const DEFAULT_IN_FLIGHT = 1_024
const DEFAULT_IN_FLIGHT_BYTES = 16 * 1024 * 1024
const DEFAULT_SILENCE_MS = 1_000

/** Under overload, a clerk keeps fewer calls in flight, so that they wait here, where they can be dropped for free. */
export const CALL_WINDOW = { min: 16, initial: CLERK_WINDOW, max: CLERK_WINDOW }
/** The retry budget: after a failover, a timeout or a rejection, at most this many calls are sent before an answer. */
export const RETRY_WINDOW = 64

export interface Settings {
  readonly group: GroupName
  readonly timeoutMs: number
  readonly maxInFlight: number
  readonly maxInFlightBytes: number
  readonly silenceMs: number
  /** The clerk's zone; '' for none. */
  readonly zone: string
}

export function settingsOf(options: ClerkOptions): Settings {
  return {
    group: options.group ?? DEFAULT_GROUP,
    timeoutMs: options.timeoutMs ?? DEFAULT_TIMEOUT_MS,
    // The cluster tracks at most CLERK_WINDOW requests per client session, so no more than that can be in flight.
    maxInFlight: Math.min(options.maxInFlight ?? DEFAULT_IN_FLIGHT, CLERK_WINDOW),
    maxInFlightBytes: options.maxInFlightBytes ?? DEFAULT_IN_FLIGHT_BYTES,
    silenceMs: options.silenceMs ?? DEFAULT_SILENCE_MS,
    zone: options.zone ?? '',
  }
}
