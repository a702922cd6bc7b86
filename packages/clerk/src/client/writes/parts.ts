// The ports, limits and request state that the sending and receiving halves of a session share.
import type { Clock, Random } from '@coppice/protocol'
import type { Call, CallQueue } from '../calls/call.ts'
import type { Contact } from './contact.ts'
import type { RequestOutcomes } from './request-outcomes.ts'
import type { Markers } from './markers.ts'
import type { OpenCalls } from '../calls/open-calls.ts'
import type { Registration } from './registration.ts'
import type { RequestWindow } from './window.ts'
import type { Routing } from '../routing/routing.ts'

export interface SessionPorts {
  readonly clock: Clock
  readonly random: Random
  readonly routing: Routing
  readonly calls: OpenCalls
  readonly outcomes: RequestOutcomes
  /** Schedules a call of `flush` at the end of the turn. */
  readonly schedule: () => void
  /** Fails a queued call because of overload. */
  readonly shed: (call: Call) => void
  /**
   * Called with the primary's message when the primary rejects the client's token itself, rather than one operation.
   */
  readonly onTokenDenied: (message: string) => void
}

export interface SessionLimits {
  /** This session carries the clerk's ordered writes. */
  readonly ordered: boolean
  readonly maxInFlight: number
  readonly maxInFlightBytes: number
  /** The time to wait for a reply before retransmitting, in ms. */
  readonly silenceMs: number
}

/** The state that the two halves of a session share. */
export interface SessionParts {
  readonly ports: SessionPorts
  readonly limits: SessionLimits
  readonly queue: CallQueue
  readonly window: RequestWindow
  readonly markers: Markers
  readonly registration: Registration
  readonly contact: Contact
}
