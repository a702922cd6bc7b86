// /events: the server's recent events, as JSON. `?after=NUMBER&run=RUN` returns only the events after event NUMBER of
// the process with id RUN. `&wait` waits up to 30 seconds for a new event.
import { clearTimeout, setTimeout, wallMs } from '@coppice/runtime'
import { sendJson, type ObservedServer, type Route } from '@coppice/runtime/server'
import type { EventRing, HappenedEvent } from '../events/event-ring.js'
import { describeEvent } from '../events/event-messages.js'

const WAIT_MS = 30_000

/** An event with its description, so that an older client can show an event that it does not know. */
export interface ReportedEvent extends HappenedEvent {
  readonly words: string
}
/** The response of `/events`. */
export interface ReportedEvents {
  readonly id: string
  /** Identifies the process, because event numbers start again at 1 after a restart. */
  readonly run: string
  /** The server's time in ms since 1970, from which a client can compute the clock offset. */
  readonly nowMs: number
  readonly events: readonly ReportedEvent[]
}

export function eventsRoute({ id }: ObservedServer, ring: EventRing): Route {
  return {
    for: 'readers',
    answer: async ({ request, response, url: { searchParams: asked } }) => {
      const after = Number(asked.get('after') ?? 0)
      const run = asked.get('run') ?? undefined
      if (!Number.isSafeInteger(after) || after < 0)
        return sendJson(response, { error: 'the parameter "after" must be the sequence number of an event' }, 400)
      if (asked.has('wait') && ring.after(after, run).length === 0) {
        await new Promise<void>((resolve) => {
          const end = (): void => {
            clearTimeout(timer)
            forget()
            resolve()
          }
          const timer = setTimeout(end, WAIT_MS).unref()
          const forget = ring.onEvent(end)
          request.socket.once('close', end)
        })
      }
      const events = ring.after(after, run).map((event) => ({ ...event, words: describeEvent(event) }))
      const body: ReportedEvents = { id, run: ring.run, nowMs: wallMs(), events }
      sendJson(response, body)
    },
  }
}
