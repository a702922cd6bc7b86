// What one server tells another that shows the cluster: all at once, so that a look costs one request
// a server.
import type { ConfigState, Liveness, NodeId, ProcessStatus, ReplicaFigures } from '@coppice/protocol'
import type { Shown } from '@coppice/runtime/server'
import type { EventRing } from '../event-ring.js'
import { wordsOfEvent } from '../event-words.js'
import type { EpochTimes } from '../history/epoch-times.js'
import type { Sampler } from '../history/sampler.js'
import { sendJson, type Route } from '../route.js'
import type { ToldEvent } from '../routes/events.js'
import type { ServerToLookAt } from '../server-to-look-at.js'

/** Of a server that is new to whoever looks. */
const NEWEST_EVENTS = 100

/** What a server tells of itself at one moment. */
export interface Glimpse {
  readonly status: ProcessStatus
  /** What it knows of the group, and who leads the config servers; only config servers know. */
  readonly leader?: NodeId | ''
  readonly state?: ConfigState | null
  /** The config leader's view of all groups; present only on the leader. */
  readonly liveness?: Liveness | undefined
  /** The newest row of its history. */
  readonly row?: readonly number[] | undefined
  /** Of a replica: how it stands, and what it holds. */
  readonly standing?: Standing | undefined
  /** Names the process whose events these are. */
  readonly run: string
  readonly events: readonly ToldEvent[]
  /** When epochs began, as it saw them, by its clock. */
  readonly begun: readonly (readonly [epoch: number, atMs: number])[]
}

/** The part of a replica's figures that the page shows by themselves. */
export type Standing = Pick<ReplicaFigures, 'lag' | 'watchers' | 'slowWatchers' | 'holds'>

/** The newest event that somebody has heard. */
export interface Heard {
  readonly run: string
  readonly number: number
}

/** What a server can tell. */
export interface Memory {
  readonly events: EventRing
  readonly epochs: EpochTimes
  readonly sampler: Sampler
}

export async function glimpseOf(
  server: ServerToLookAt,
  { events, epochs, sampler }: Memory,
  who: Shown,
  heard: Heard | undefined,
): Promise<Glimpse> {
  const [answer, known] = await Promise.all([
    server.ask(who, { kind: 'status', requestId: 1 }),
    server.askGroup?.(who, who.group),
  ])
  if (answer.kind !== 'statusAnswer') throw new Error('the server did not return its status')
  const { replica, config } = server.figures()
  const news = heard === undefined ? events.after(0).slice(-NEWEST_EVENTS) : events.after(heard.number, heard.run)
  return {
    status: answer.status,
    ...(known?.kind === 'groupAnswer' ? { leader: known.leader, state: known.state } : {}),
    liveness: config?.liveness,
    row: sampler.history.last,
    standing: replica === undefined ? undefined : standingOf(replica),
    run: events.run,
    events: news.map((event) => ({ ...event, words: wordsOfEvent(event) })),
    begun: epochs.of(who.group),
  }
}

function standingOf({ lag, watchers, slowWatchers, holds }: ReplicaFigures): Standing {
  return { lag, watchers, slowWatchers, holds }
}

/** /glimpse, for other servers. `?run=RUN&after=NUMBER`: only events after that one of that process. */
export function glimpseRoute(server: ServerToLookAt, memory: Memory): Route {
  return {
    for: 'readers',
    answer: async ({ response, who, url }) => {
      const run = url.searchParams.get('run')
      const heard = run === null ? undefined : { run, number: Number(url.searchParams.get('after')) }
      sendJson(response, await glimpseOf(server, memory, who, heard))
    },
  }
}
