// The replies in which the config leader reports on the whole cluster.
import * as z from 'zod/mini'
import { figure, label, object, text, texts, type Fitting } from './reply-schema.ts'

const groupStats = object(() => ({
  epoch: figure,
  /** The number of members that the group should have. */
  wanted: figure,
  /** The numbers of responsive and of unresponsive members. */
  serving: figure,
  silent: figure,
  /** The number of responsive spares. */
  spares: figure,
  /** 1 if the group's primary reports that it is leading. */
  hasPrimary: z.literal([0, 1]),
  /** Set if the group rejects the writes that need space. */
  isFull: z.optional(z.literal(true)),
}))
/** The config service's stats about one group. */
export type GroupStats = Fitting<typeof groupStats>

const serverLiveness = { up: texts, down: texts }
/**
 * The servers that the config leader considers up, and those that it considers down. A new leader may not have
 * classified a server yet, in which case the server is in neither list.
 */
export type ServerLiveness = Pick<GroupLiveness, 'up' | 'down'>

const slowServer = object(() => ({
  id: text,
  /** `cpu`: its process stalls or waits for a processor. `link`: its messages are slow. `disk`: its writes are slow. */
  cause: label<'cpu' | 'link' | 'disk'>(),
  /** The measurement, as the rest of a sentence that begins with the server's id. */
  why: text,
}))
/** A server that is clearly slower than the other members of its group. */
export type SlowServer = Fitting<typeof slowServer>

const groupLiveness = object(() => ({
  ...serverLiveness,
  /** The members of the current epoch, primary first. */
  members: texts,
  /** The number of members that the group should have. */
  wanted: figure,
  /** The fewest members that an automatic change may leave. */
  minReplicas: z.optional(figure),
  /** Set if the group follows the cluster's size. `wanted` is lower until enough hosts have joined. */
  followsSize: z.optional(z.literal(true)),
  /** The members that an operator has named. */
  preferred: z.optional(texts),
  /** The replicas that an operator has named as standbys, including those that have stepped in. */
  namedStandbys: z.optional(texts),
  /** The replicas that never become members by themselves. */
  nonVoting: z.optional(texts),
  /** The registered replicas that are neither up nor down yet. */
  unclassified: z.optional(texts),
  /** The replicas that are up, but nearly out of disk space or memory. */
  full: z.optional(texts),
  /** The spares that could become members now: they are up and have enough disk space and memory. */
  eligible: texts,
  /** How long the leader would now wait for a silent member, in ms. */
  timeoutMs: z.optional(figure),
  /** The servers that are clearly slower than the members: those that delay writes, and those that are kept out. */
  slow: z.optional(z.array(slowServer)),
  /** The reason why the leader cannot repair the group, and whether the group accepts no writes meanwhile. */
  waiting: z.optional(z.object({ reason: text, remedy: z.optional(text), isStopped: z.boolean() })),
  /** For each running member that lacks a part of the key history, the bytes that it has yet to copy or verify. */
  missingHistory: z.optional(z.array(z.object({ id: text, bytes: figure }))),
}))
/** The config leader's view of one group's servers. */
export type GroupLiveness = Fitting<typeof groupLiveness>

export const liveness = object(() => ({
  leader: text,
  /** `count` is the number of voters. */
  configServers: z.object({ ...serverLiveness, count: z.optional(figure) }),
  /** The cluster's size, if it has one. */
  size: z.optional(figure),
  /** The address and the zone of every server in this view. */
  places: z.optional(z.record(text, z.object({ address: text, zone: z.optional(text) }))),
  /** The servers that are up, but that most replicas on other hosts cannot dial. */
  undialable: z.optional(texts),
  /** For each running replica, the running servers that it cannot dial. */
  failedDials: z.optional(z.record(text, texts)),
  groups: z.record(text, groupLiveness),
}))
/** The config leader's view of the whole cluster. */
export type Liveness = Fitting<typeof liveness>

export const clusterOverview = object(() => ({
  isLeader: z.literal([0, 1]),
  /** The stats of each group. Only the leader knows them. */
  groups: z.record(text, groupStats),
  /** The names of removed groups, which are never used again. Only the config leader knows this list. */
  endedGroups: texts,
  /** False while a new config leader has yet to recommit some groups, which both lists then lack. */
  hasAllGroups: z.optional(z.boolean()),
  /** The config leader's view of which servers are up. Absent on other config servers. */
  liveness: z.optional(liveness),
}))
/** What a config server knows about the groups and servers of its cluster. */
export type ClusterOverview = Fitting<typeof clusterOverview>
