// Traces a call, and names it in a timeout.
import { CoppiceError, type CallEvent, type ErrorCode } from '@coppice/protocol'
import type { ClerkLike, WatchHandler } from '../api.ts'
import { SHED } from './failures.ts'

/** The codes of a call whose time has run out. Their stack traces show only a timer. */
const TIMEOUTS: ReadonlySet<ErrorCode> = new Set(['TIMEOUT', 'UNAVAILABLE', 'OVERLOADED'])
const MAX_KEY_CHARS = 64

/**
 * Runs one call of the public API, which starts synchronously. `key` is evaluated only for a trace or a timeout, and
 * returns '' if the call has no key. `run` gets the call's event if it is traced.
 */
export function observed<T>(
  clerk: ClerkLike,
  operation: string,
  key: (() => string) | undefined,
  run: (event?: CallEvent) => Promise<T>,
  isEnqueue = false,
): Promise<T> {
  const { diagnostics } = clerk
  if (diagnostics?.isTracing !== true) return named(operation, key, run)
  const event = { operation, key: key?.() || undefined, group: clerk.configuration?.group }
  if (isEnqueue) Object.defineProperty(event, 'isEnqueue', { value: true })
  return diagnostics.trace(event, () => named(operation, key, () => run(event)))
}

/** Like `observed`, but without a trace. */
export async function named<T>(operation: string, key: (() => string) | undefined, run: () => Promise<T>): Promise<T> {
  try {
    return await run()
  } catch (error) {
    if (!(error instanceof CoppiceError) || !TIMEOUTS.has(error.code)) throw error
    // A second error, with a stack trace, would slow down a client that is already overloaded.
    if (error.message === SHED) throw error
    const name = callName(operation, key?.())
    const { message } = error
    if (message.startsWith(`${name}: `)) throw error
    throw new CoppiceError(
      name + (message.startsWith(`${operation}: `) ? message.slice(operation.length) : `: ${message}`),
      error,
    )
  }
}

/** Names a call in an error, for example as `put "user/ada"`. */
export function callName(operation: string, key = ''): string {
  if (key === '') return operation
  return `${operation} ${JSON.stringify(key.slice(0, MAX_KEY_CHARS))}${key.length > MAX_KEY_CHARS ? '…' : ''}`
}

/**
 * Binds a callback to the async context of the call that registers it. It would otherwise run in the context of whichever
 * call has opened the socket or set the timer.
 */
export function inContext<Args extends unknown[], Result>(
  { diagnostics }: Pick<ClerkLike, 'diagnostics'>,
  callback: (...args: Args) => Result,
): (...args: Args) => Result {
  return diagnostics?.bind?.(callback) ?? callback
}

/** Binds all methods of a watch's handler with `inContext`. */
export function handlerInContext(clerk: Pick<ClerkLike, 'diagnostics'>, handler: WatchHandler): WatchHandler {
  const run = inContext(clerk, (call: () => void) => call())
  return {
    changes: (batch, next) => run(() => handler.changes(batch, next)),
    synced: (next) => run(() => handler.synced?.(next)),
    accepted: () => run(() => handler.accepted?.()),
    interrupted: () => run(() => handler.interrupted?.()),
    end: (error) => run(() => handler.end(error)),
  }
}
