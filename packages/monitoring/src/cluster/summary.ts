// The summary that each server sends to the server that hosts a dashboard. It contains everything that the dashboard
// needs, so a poll costs one request per server.
import type { ConfigState, GroupName, Liveness, NodeId, ProcessStatus, ReplicaStats } from '@coppice/protocol'
import { wallMs } from '@coppice/runtime'
import { sendJson, type CallerCredentials, type Route, type ObservedServer } from '@coppice/runtime/server'
import { isNearLimit } from '../diagnosis/resources/limits.js'
import type { Vitals } from '../diagnosis/view/inspection.js'
import type { EventRing } from '../events/event-ring.js'
import { describeEvent } from '../events/event-messages.js'
import type { EpochTimes } from '../history/epoch-times.js'
import type { Sampler } from '../history/sampler.js'
import type { ReportedEvent } from '../routes/events.js'
import { withHiddenNames } from '../metrics/hidden-names.js'
import { vitalsOf } from '../routes/process.js'

/** The number of events in the first summary of a server. */
const NEWEST_EVENTS = 100

/** The response of `/summary`. */
export interface Summary {
  readonly status: ProcessStatus
  /**
   * The id of the config leader. This field and `state`, the group's state in the config service, are present only on
   * config servers.
   */
  readonly leader?: NodeId | ''
  readonly state?: ConfigState | null
  /** The config leader's view of all groups; present only on the leader. */
  readonly liveness?: Liveness | undefined
  /** The newest sample of the server's statistics, as one row of the dashboard's charts. */
  readonly row?: readonly number[] | undefined
  /** The replica's lag, watchers and object counts. Absent on config servers. */
  readonly standing?: ReplicaSummary | undefined
  /** A random id of the server's process, which changes at each restart. The events belong to this process. */
  readonly run: string
  readonly events: readonly ReportedEvent[]
  /** The start times of epochs, by this server's clock. */
  readonly begun: readonly (readonly [epoch: number, atMs: number])[]
  /** Upgrade from 0.10.0: its servers do not send this. */
  readonly checkup?: Checkup
}

/** The details that `coppice doctor` asks a server for, besides its status and its events. */
interface Checkup {
  readonly nowMs: number
  readonly vitals: Vitals
  readonly certificateEndsMs: number | undefined
  /** The groups that a replica hosts, beginning with the one for which it was started. */
  readonly groups: readonly { readonly group: GroupName; readonly isNearLimit: boolean }[] | undefined
}

/** The part of a replica's statistics that the dashboard shows outside the charts. */
export type ReplicaSummary = Pick<ReplicaStats, 'lag' | 'watchers' | 'slowWatchers' | 'holds'>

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
  const [answer, known] = await Promise.all([
    server.ask(who, { kind: 'status', requestId: 1 }),
    server.askGroup?.(who, who.group),
  ])
  if (answer.kind !== 'statusAnswer') throw new Error('the server did not return its status')
  const { replica, config } = server.figures()
  const news = cursor === undefined ? events.after(0).slice(-NEWEST_EVENTS) : events.after(cursor.number, cursor.run)
  return {
    status: answer.status,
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

function replicaSummaryOf({ lag, watchers, slowWatchers, holds }: ReplicaStats): ReplicaSummary {
  return { lag, watchers, slowWatchers, holds }
}

/**
 * The route /summary, which other servers poll. With `?run=RUN&after=NUMBER`, the summary contains only the events
 * after event NUMBER of the process with id RUN.
 */
export function summaryRoute(server: ObservedServer, memory: Memory): Route {
  return {
    for: 'readers',
    answer: async ({ response, who, url }) => {
      const run = url.searchParams.get('run')
      const cursor = run === null ? undefined : { run, number: Number(url.searchParams.get('after')) }
      sendJson(response, await summaryOf(server, memory, who, cursor))
    },
  }
}
