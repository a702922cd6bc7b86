// Builds the errors of calls, with their code, outcome and message.
import { CoppiceError, MAX_OPERATION_BYTES } from '@coppice/protocol'
import type { AbortSignalLike, ClerkId, Epoch, ErrorCode, Outcome } from '@coppice/protocol'
import type { Call } from './call.ts'

export interface FailureDetails {
  readonly outcome: Outcome
  readonly epoch: Epoch | undefined
  readonly clerkId?: ClerkId | undefined
  readonly cause?: unknown
  readonly unsupported?: boolean
}

export const SHED =
  'the call was dropped, because this client makes calls faster than the cluster answers them; make fewer calls'

/** The codes of transient errors: the same call may succeed later. */
const PASSING: ReadonlySet<ErrorCode> = new Set(['TIMEOUT', 'UNAVAILABLE', 'OVERLOADED', 'NO_SPACE', 'SESSION_EXPIRED'])

/**
 * An error for `call`. It is retryable only if the operation certainly had no effect; otherwise a retry could apply it
 * twice.
 */
export function failure(call: Call, code: ErrorCode, message: string, details: FailureDetails): CoppiceError {
  return new CoppiceError(message, {
    code,
    outcome: details.outcome,
    retryable: PASSING.has(code) && details.outcome === 'not-applied',
    attempts: call.attempts,
    epoch: details.epoch,
    clerkId: details.clerkId === 0 ? undefined : details.clerkId,
    requestId: call.id === 0 ? undefined : call.id,
    cause: details.cause,
    unsupported: details.unsupported,
  })
}

/**
 * Returns the error of a call that is shed. Its stack trace would show only the clerk's timer, and capturing it costs more
 * than the whole call.
 */
export function failureWithoutStackTrace(...args: Parameters<typeof failure>): CoppiceError {
  return withoutStackTrace(() => failure(...args))
}

/** Creates an error without a stack trace, which is most of an error's cost. */
export function withoutStackTrace(create: () => CoppiceError): CoppiceError {
  const limit: unknown = Reflect.get(Error, 'stackTraceLimit')
  // Unlike an assignment, `Reflect.set` does not throw if the program has frozen the built-in objects.
  Reflect.set(Error, 'stackTraceLimit', 0)
  try {
    return create()
  } finally {
    Reflect.set(Error, 'stackTraceLimit', limit)
  }
}

/** Returns the error that prevents a call from starting, if there is one. */
export function refusalAtOnce(
  call: Call,
  closed: boolean,
  timeoutMs: number,
  signal: AbortSignalLike | undefined,
  epoch: Epoch | undefined,
): CoppiceError | undefined {
  if (closed) return refusedCall('CLOSED', 'the clerk is closed', epoch)
  if (signal !== undefined) {
    // Reject a signal that has no `addEventListener` method, because such a signal could never abort the call.
    if (!isSignal(signal)) return refusedCall('INVALID_ARGUMENT', 'signal must be an AbortSignal', epoch)
    if (signal.aborted) return refusedCall('ABORTED', 'the call was aborted before it was sent', epoch, signal.reason)
  }
  if (call.size > MAX_OPERATION_BYTES) {
    const message = `the operation has ${call.size} bytes, above the limit of ${MAX_OPERATION_BYTES}`
    return refusedCall('TOO_LARGE', message, epoch)
  }
  if (timeoutMs > 0) return undefined
  return refusedCall('INVALID_ARGUMENT', `timeoutMs must be a positive number, not ${timeoutMs}`, epoch)
}

/** Checks at run time that a value can be used as an AbortSignal. */
export function isSignal(signal: unknown): signal is AbortSignalLike {
  return typeof (signal as AbortSignalLike | null)?.addEventListener === 'function'
}

/** An error for a call that was refused before it began. */
export function refusedCall(code: ErrorCode, message: string, epoch?: Epoch, cause?: unknown): CoppiceError {
  return new CoppiceError(message, { code, outcome: 'not-applied', epoch, cause })
}

/**
 * The message of a timeout: the number of transmissions, the latest rejection, and the last response of every server.
 */
export function timeoutMessage(call: Call, lastFailure: string, servers: string): string {
  const { attempts, timeoutMs } = call
  const times = attempts === 0 ? 'not sent' : attempts === 1 ? 'sent once' : `sent ${attempts} times`
  const details = [lastFailure, servers].filter((part) => part !== '').join('; ')
  const name = call.decode.callName?.(call.context as never)
  return `${name === undefined ? '' : `${name}: `}no answer within ${Math.round(timeoutMs)} ms (${times}); ${details}`
}
