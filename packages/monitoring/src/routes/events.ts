// /events: the server's recent events, as JSON. `?after=NUMBER&run=RUN` returns only the events after event NUMBER of
// the process with id RUN. `&wait` waits up to 30 seconds for a new event.
import { clearTimeout, setTimeout, wallMs } from '@coppice/runtime'
import { sendJson, type ObservedServer, type Handler } from '@coppice/runtime/server'
import type { EventRing } from '../events/event-ring.ts'
import { describeEvent } from '../events/event-messages.ts'

const WAIT_MS = 30_000

export function eventsRoute({ id }: ObservedServer, ring: EventRing): Handler<'/events'> {
  return async ({ request, response, url: { searchParams: asked } }) => {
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
    return { id, run: ring.run, nowMs: wallMs(), events }
  }
}
