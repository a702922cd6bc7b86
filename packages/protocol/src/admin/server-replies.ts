// The replies in which a server reports on itself.
import * as z from 'zod/mini'
import { configStateSchema, configurationSchema } from '../cluster/config-state.ts'
import { processStatusSchema } from '../messages/with-clients.ts'
import type { EventName } from '../monitoring/events.ts'
import type { Release } from '../versions/releases.ts'
import { clusterOverview, liveness } from './cluster-replies.ts'
import { figure, label, object, text, texts, type Fitting } from './reply-schema.ts'
import type { StartedBy } from '../monitoring/supervisor.ts'

const largestHolder = object(() => ({
  /** The serial number of the token or user, or 0 for the callers without one. */
  token: figure,
  /** Such as "token billing". Absent if the group knows no name for it. */
  name: z.optional(text),
  used: figure,
}))
/** The token or user that holds the most of something. */
export type LargestHolder = Fitting<typeof largestHolder>

const limitUse = object(() => ({
  name: label<
    | 'sessions'
    | 'sessionsAndLeases'
    | 'lockWaiters'
    | 'idempotencyKeys'
    | 'idempotencyBytes'
    | 'tokens'
    | 'users'
    | 'quota'
  >(),
  used: figure,
  limit: figure,
  holder: z.optional(largestHolder),
  /** The prefix of a quota. */
  prefix: z.optional(text),
}))
/** How much a group has of something that has a limit. */
export type LimitUse = Fitting<typeof limitUse>

/** A queue that needs an operator. `unattended` counts the ready jobs that wait for lack of any worker. */
const troubledQueue = object(() => ({ name: text, dead: figure, unattended: figure, oldestReadyMs: figure }))

const replicaVitals = object(() => ({
  /** The latency of a small durable write in ms; absent until it has been measured. */
  diskMs: z.optional(figure),
  /** The group's data format, such as "vkv/6 log/4"; absent while the replica loads its state. */
  format: z.optional(text),
  /** The release at which the replica holds the data formats, if any. */
  holdVersion: z.optional(label<Release>()),
  /** The number of watches, and the largest number on a single connection. */
  watches: z.object({ count: figure, mostOfOne: figure }),
  limits: z.optional(z.array(limitUse)),
  /** Only at the primary. */
  troubledQueues: z.optional(z.array(troubledQueue)),
  holders: z.optional(z.object({ watches: z.optional(largestHolder), connections: z.optional(largestHolder) })),
  /** The last renewal of an etcd lease that was refused because its caller had no identity. */
  refusedRenewal: z.optional(z.object({ from: text, agoMs: figure })),
  /** At a primary with steady writes, the time that nearly every write waits for each backup. */
  backupWaits: z.optional(z.array(z.object({ id: text, ms: figure }))),
  /** Writes by the zone of their client, since this replica became the primary. */
  writes: z.array(z.object({ zone: text, operations: figure })),
}))
/** The part of `/process` that only replicas report. */
export type ReplicaVitals = Fitting<typeof replicaVitals>

/** A `BackupStatus`, with the current time by the server's clock for comparison with its other times. */
const backups = object(() => ({
  nowMs: figure,
  everyMs: figure,
  sinceMs: figure,
  isPlaintextInS3: z.optional(z.boolean()),
  lastSuccessAtMs: z.optional(figure),
  lastError: z.optional(text),
  failing: z.boolean(),
  failures: figure,
  foreign: z.optional(z.object({ location: text, clusters: texts })),
}))

const memoryUse = object(() => ({ usedBytes: figure, limitBytes: figure }))
/** The fields of a `PeerLink`. */
const link = object(() => ({
  id: text,
  address: text,
  connected: z.boolean(),
  failure: z.optional(z.object({ reason: text, agoMs: figure, code: z.optional(text) })),
}))

export const vitals = object(() => ({
  /** '' until the server knows its cluster. */
  clusterId: text,
  /** The JavaScript heap, which has a limit of its own. */
  heap: memoryUse,
  /** The part of the heap that the etcd API's watches and long-lived calls take, and may take. */
  watchMemory: z.optional(memoryUse),
  /** The number of open connections, the limit on connections, and the open-file limit from which that is derived. */
  connections: z.object({ count: figure, most: figure, files: figure }),
  links: z.array(link),
  /** The HOST:PORT on which the server listens. */
  boundAddress: z.optional(text),
  /** The command that started the server. */
  startedBy: z.optional(label<StartedBy>()),
  /** The fenced replicas of a replaced cluster that hold writes which this cluster lacks; absent if there are none. */
  stranded: z.optional(
    z.array(z.object({ clusterId: text, id: text, address: text, writes: figure, isForked: z.optional(z.boolean()) })),
  ),
  /** The addresses at which a replaced cluster keeps running; absent if there are none. */
  unfenced: z.optional(texts),
  /** The copies of data directories that were refused recently. */
  copies: z.optional(z.array(z.object({ id: text, address: text, refusedAddress: text }))),
  /** The server's former address, until it is admitted at its new one. */
  movingFrom: z.optional(text),
  /** Absent on config servers. */
  replica: z.optional(replicaVitals),
  /** The state of scheduled backups; absent if none are scheduled. */
  backups: z.optional(backups),
}))
/** The resources of a process, and its links to other servers. */
export type Vitals = Fitting<typeof vitals>

/** The part of `/process` that every release sends. */
export const clusterId = object(() => ({ clusterId: text }))

/** The part of `ServerStats` that other servers and the command read. */
export const stats = object(() => ({
  atMs: figure,
  config: z.optional(clusterOverview),
  clientCertificates: z.optional(z.array(z.object({ client: text, notBeforeMs: figure, notAfterMs: figure }))),
}))

const event = object(() => ({
  number: z.number(),
  atMs: z.number(),
  name: label<EventName | 'warning' | 'error'>(),
  fields: z.record(text, z.unknown()),
  words: text,
}))
/** An event with its description, so that an older client can show an event that it does not know. */
export type ReportedEvent = Fitting<typeof event>

export const events = object(() => ({
  id: text,
  /** Identifies the process, because event numbers start again at 1 after a restart. */
  run: text,
  /** The server's time in ms since 1970, from which a client can compute the clock offset. */
  nowMs: z.number(),
  events: z.array(event),
}))

/** The details that `coppice doctor` asks a server for, besides its status and its events. */
const checkup = object(() => ({
  nowMs: figure,
  vitals,
  certificateEndsMs: z.optional(figure),
  /** The groups that a replica hosts, beginning with the one for which it was started. */
  groups: z.optional(z.array(z.object({ group: text, isNearLimit: z.boolean() }))),
}))

export const summary = object(() => ({
  status: processStatusSchema,
  /** The id of the config leader, and the group's state in the config service. Only config servers send them. */
  leader: z.optional(text),
  state: z.nullish(configStateSchema),
  /** The config leader's view of all groups; present only on the leader. */
  liveness: z.optional(liveness),
  /** The newest sample of the server's statistics, as one row of the dashboard's charts. */
  row: z.optional(z.array(figure)),
  /** The part of a replica's statistics that the dashboard shows outside the charts. */
  standing: z.optional(
    z.object({ lag: z.record(text, figure), watchers: figure, slowWatchers: figure, holds: z.record(text, figure) }),
  ),
  /** A random id of the server's process, which changes at each restart. The events belong to this process. */
  run: text,
  events: z.array(event),
  /** Each epoch with the time of its start, by this server's clock. */
  begun: z.array(z.tuple([figure, figure])),
  checkup,
}))
/** Everything that the dashboard needs from one server. */
export type Summary = Fitting<typeof summary>

export const history = object(() => ({ columns: texts, rows: z.array(z.array(figure)) }))

export const formats = object(() => ({
  /** The release at which this replica holds the formats, if any. */
  hold: z.optional(label<Release>()),
  /** A group that is still loading is left out. */
  groups: z.array(z.object({ group: text, format: text })),
}))
/** The data formats of the groups that a replica hosts. */
export type Formats = Fitting<typeof formats>

export const backupSource = object(() => ({
  status: processStatusSchema,
  configuration: z.optional(configurationSchema),
}))

/** A list of `GroupHere`, beginning with the group for which the replica was started. */
export const hostedGroups = z.array(
  object(() => ({ group: text, machine: z.optional(text), wanted: z.optional(figure), problem: z.optional(text) })),
)
export const changedGroup = object(() => ({ group: text }))
/** `expired` counts the keys that have expired since the backup. */
export const restoredGroup = object(() => ({ group: text, expired: z.optional(figure) }))
/** `data` is the directory to which the server has moved the group's data. */
export const droppedGroup = object(() => ({ group: text, data: text }))
