// What every call to a machine goes through, and what it may be told.
import { CoppiceError, parseDuration, type AbortSignalLike, type BytesPort, type Duration } from '@coppice/protocol'
import type { CallOptions as ClerkCallOptions, ClerkLike } from '@coppice/clerk/core'

/** Of every call. */
export interface CallOptions {
  readonly signal?: AbortSignalLike | undefined
  /** Covers the whole call, connecting and retrying included; default: the connection's (10 s). */
  readonly timeout?: Duration | undefined
  /** False: the command may overtake earlier commands of this connection, and be overtaken by later ones. */
  readonly ordered?: boolean | undefined
}

/** The process that calls. */
export interface Caller {
  /** Its own clock, ms since 1970. */
  readonly wallMs: () => number
  /** Keeps it alive while somebody waits for news. */
  readonly hold?: (() => () => void) | undefined
}

/** What a machine's calls go through. */
export interface CallPorts extends Caller {
  readonly clerk: ClerkLike
  readonly bytes: BytesPort
}

export function clerkOptions({ signal, timeout }: CallOptions = {}): ClerkCallOptions {
  if (timeout === undefined) return { signal }
  const timeoutMs = parseDuration(timeout)
  if (timeoutMs !== undefined) return { signal, timeoutMs }
  throw new CoppiceError(`timeout: ${JSON.stringify(timeout)} is no duration (use milliseconds, or '10s', '5m')`, {
    code: 'INVALID_ARGUMENT',
    outcome: 'not-applied',
  })
}
