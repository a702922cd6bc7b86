// Publishes a client's calls on a tracing channel of node:diagnostics_channel, and its warnings as process warnings.
import { AsyncResource } from 'node:async_hooks'
import { channel } from 'node:diagnostics_channel'
import type { AttemptEvent, AttemptSpan, CallEvent, Diagnostics } from '@coppice/protocol'

const named = (name: string): ReturnType<typeof channel> => channel(`tracing:coppice:call:${name}`)
const [start, end, failed] = [named('start'), named('end'), named('error')]
const [asyncStart, asyncEnd] = [named('asyncStart'), named('asyncEnd')]
const attempts = channel('coppice:attempt')

/** The diagnostics of this process. */
export const diagnostics: Diagnostics = {
  get isTracing() {
    return (
      start.hasSubscribers ||
      end.hasSubscribers ||
      failed.hasSubscribers ||
      asyncStart.hasSubscribers ||
      asyncEnd.hasSubscribers
    )
  },
  // Node's `tracePromise` publishes the same events, but adds the call's result, which holds values.
  async trace<T>(event: CallEvent, run: () => Promise<T>): Promise<T> {
    try {
      let result!: Promise<T>
      start.runStores(event, () => {
        result = run()
        end.publish(event)
      })
      return await result
    } catch (error) {
      const { name = 'Error', code, outcome } = (error ?? {}) as Partial<NonNullable<CallEvent['error']>>
      event.error = { name, code, outcome }
      failed.publish(event)
      throw error
    } finally {
      asyncStart.publish(event)
      asyncEnd.publish(event)
    }
  },
  warn: (message) => process.emitWarning(message, 'CoppiceWarning'),
  bind(run) {
    const resource = new AsyncResource('coppice')
    return (...args) => resource.runInAsyncScope(run, undefined, ...args)
  },
  of: (server) => new ClientDiagnostics(server),
}

/** A class, so that the hot path's check of `isTracing` sees one object shape for all clients. */
class ClientDiagnostics implements Diagnostics {
  readonly warn = diagnostics.warn
  readonly bind = diagnostics.bind!
  readonly of = diagnostics.of
  readonly #server: string | undefined

  constructor(server: string | undefined) {
    this.#server = server
  }

  get isTracing(): boolean {
    return diagnostics.isTracing
  }

  trace<T>(event: CallEvent, run: () => Promise<T>): Promise<T> {
    // Subscribers that compare or serialize whole events see only the documented fields.
    return diagnostics.trace(Object.defineProperty(event, 'server', { value: this.#server }), run)
  }

  traceAttempt(attempt: AttemptEvent): AttemptSpan | undefined {
    const event = { ...attempt, server: this.#server }
    attempts.publish(event)
    return event.span
  }
}
