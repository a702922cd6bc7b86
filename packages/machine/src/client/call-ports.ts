// The options of a call to a machine, and the services that calls use.
import {
  CoppiceError,
  parseDuration,
  shownDuration,
  type AbortSignalLike,
  type BytesPort,
  type Duration,
} from '@coppice/protocol'
import type { CallOptions as ClerkCallOptions, ClerkLike } from '@coppice/clerk/core'

/** The options of every command and query. */
export interface CallOptions {
  readonly signal?: AbortSignalLike | undefined
  /** The deadline for the whole call, including connecting and retries. Default: the connection's timeout. */
  readonly timeout?: Duration | undefined
  /** If true, the call fails at once while no member can be reached. Default: the connection's option. */
  readonly failFast?: boolean | undefined
  /** If false, the command may overtake earlier commands of this connection, and later commands may overtake it. */
  readonly ordered?: boolean | undefined
  /**
   * For a command: if a call with this key has succeeded, from any process, the command does not run again and the call
   * returns the earlier result. With another input, it fails with IDEMPOTENCY_CONFLICT. At most 1,024 characters.
   */
  readonly idempotencyKey?: string | undefined
  /** How long the group remembers `idempotencyKey`. Default: '24h'. */
  readonly idempotencyTtl?: Duration | undefined
}

export const CALL_OPTIONS: ReadonlySet<string> = new Set([
  'signal',
  'timeout',
  'failFast',
  'ordered',
  'idempotencyKey',
  'idempotencyTtl',
])

/** The calling process. */
export interface Caller {
  /** Returns the Unix time in milliseconds. */
  readonly wallMs: () => number
  /** Returns the name of the local time zone, or undefined for UTC. */
  readonly timeZone?: (() => string | undefined) | undefined
  /** Keeps the process alive while a watch is waiting. Calling the returned function lets the process exit again. */
  readonly hold?: (() => () => void) | undefined
}

/** The services that calls use. */
export interface CallPorts extends Caller {
  readonly clerk: ClerkLike
  readonly bytes: BytesPort
  /** Returns a short hash of a text that resists collisions. */
  readonly digest: (text: string) => string
}

export function clerkOptions({ signal, timeout, failFast }: CallOptions = {}): ClerkCallOptions {
  if (timeout === undefined) return { signal, failFast }
  const timeoutMs = parseDuration(timeout)
  if (timeoutMs !== undefined) return { signal, timeoutMs, failFast }
  throw new CoppiceError(
    `timeout: ${shownDuration(timeout)} is not a valid duration: use milliseconds or a string such as '10s'`,
    {
      code: 'INVALID_ARGUMENT',
      outcome: 'not-applied',
    },
  )
}
