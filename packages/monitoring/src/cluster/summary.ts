// The summary that each server sends to the server that hosts a dashboard. It contains everything that the dashboard
// needs, so a poll costs one request per server.
import type { ReplicaStats } from '@coppice/protocol'
import type { Summary } from '@coppice/protocol/internal/routes'
import { wallMs } from '@coppice/runtime'
import type { CallerCredentials, ObservedServer, Handler } from '@coppice/runtime/server'
import { isNearLimit } from '../diagnosis/resources/limits.ts'
import type { EventRing } from '../events/event-ring.ts'
import { describeEvent } from '../events/event-messages.ts'
import type { EpochTimes } from '../history/epoch-times.ts'
import type { Sampler } from '../history/sampler.ts'
import { withHiddenNames } from '../metrics/hidden-names.ts'
import { vitalsOf } from '../routes/process.ts'
import { statusFor } from '../ask-itself.ts'

/** The number of events in the first summary of a server. */
const NEWEST_EVENTS = 100

/**
 * The newest event that the poller has received from a server, identified by the server's process (`run`) and the
 * event's number.
 */
export interface EventCursor {
  readonly run: string
  readonly number: number
}

/** The events and history that a server keeps in memory. */
export interface Memory {
  readonly events: EventRing
  readonly epochs: EpochTimes
  readonly sampler: Sampler
  /** All groups of the process. */
  hosted(): readonly ObservedServer[]
}

export async function summaryOf(
  server: ObservedServer,
  { events, epochs, sampler, hosted }: Memory,
  who: CallerCredentials,
  cursor: EventCursor | undefined,
): Promise<Summary> {
  const [status, known] = await Promise.all([statusFor(server, who), server.askGroup?.(who, who.group)])
  const { replica, config } = server.figures()
  const news = cursor === undefined ? events.after(0).slice(-NEWEST_EVENTS) : events.after(cursor.number, cursor.run)
  return {
    status,
    ...(known?.kind === 'groupAnswer' ? { leader: known.leader, state: known.state } : {}),
    liveness: config?.liveness,
    row: sampler.history.last,
    standing: replica === undefined ? undefined : replicaSummaryOf(replica),
    run: events.run,
    events: news.map((event) => ({ ...event, words: describeEvent(event) })),
    begun: epochs.of(who.group),
    checkup: {
      nowMs: wallMs(),
      // All viewers of a dashboard share its view, whatever their tokens.
      vitals: withHiddenNames(vitalsOf(server)),
      certificateEndsMs: server.certificate()?.notAfterMs,
      groups:
        server.role === 'config'
          ? undefined
          : hosted().map((each) => ({
              group: each.group,
              isNearLimit: each.replica?.().limits?.some(isNearLimit) === true,
            })),
    },
  }
}

function replicaSummaryOf({ lag, watchers, slowWatchers, holds }: ReplicaStats): Summary['standing'] {
  return { lag, watchers, slowWatchers, holds }
}

/**
 * The route /summary, which other servers poll. With `?run=RUN&after=NUMBER`, the summary contains only the events
 * after event NUMBER of the process with id RUN.
 */
export function summaryRoute(server: ObservedServer, memory: Memory): Handler<'/summary'> {
  return ({ who, url }) => {
    const run = url.searchParams.get('run')
    const cursor = run === null ? undefined : { run, number: Number(url.searchParams.get('after')) }
    return summaryOf(server, memory, who, cursor)
  }
}
