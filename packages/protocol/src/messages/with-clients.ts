// Control messages between clients and servers: everything except operations, reads and watches.
import * as z from 'zod/mini'
import {
  adminResultSchema,
  configServerChangeSchema,
  configStateSchema,
  configurationSchema,
  nodeIdSchema,
  serverSchema,
} from '../cluster/config-state.ts'
import { MAX_MEMBERS, MAX_ZONE_CHARS } from '../cluster/limits.ts'
import { affinitySchema } from '../cluster/params.ts'
import { clusterSizeSchema } from '../cluster/size.ts'
import { timeoutsChangeSchema } from '../cluster/timeouts.ts'
import { denied, tokensAnswer, tokensRequest } from './access.ts'
import { deployedCode, fullIn, group, index, memory, nobodyOrNode, tag, text } from './fields.ts'

const statusRequest = z.strictObject({ kind: z.literal('status'), requestId: index })
export const processStatusSchema = z.strictObject({
  id: nodeIdSchema,
  group,
  role: z.enum(['configsvc', 'leader', 'primary', 'backup', 'spare']),
  pid: index,
  /**
   * The time since the process started, in ms. It reveals a restart even if the pid stays the same, as in containers.
   */
  uptimeMs: index,
  address: z.string(),
  epoch: index,
  nextIndex: index,
  commitIndex: index,
  durableIndex: index,
  /** The remaining time of the lease in ms, or `none`. */
  lease: z.union([z.literal('none'), z.number()]),
  sealedFor: index,
  /**
   * The first index that the replica can send from its log. The next field, `logBytes`, is the size of the log starting
   * at that index. `fullBytes` is the size of a full state transfer: the snapshot, the journal and the log after the
   * snapshot.
   */
  base: index,
  logBytes: index,
  fullBytes: index,
  /** A message about anything that an operator should know; '' if all is well. */
  note: text,
  /** The individual messages that make up `note`, each with a code. Use `conditionsOf` to read this field. */
  conditions: z.optional(
    z.array(z.strictObject({ code: tag, message: text, server: z.optional(nodeIdSchema), index: z.optional(index) })),
  ),
  version: z.string(),
  /** The highest wire version that the server supports. */
  protocol: z.optional(index),
  /** Free bytes on the data directory's disk. Sent by replicas. */
  freeDiskBytes: z.optional(index),
  /** The number of connected clients that a secured cluster would reject. */
  lacking: z.optional(index),
  /** The server's memory limit and free memory, if the system reports them. */
  memory: z.optional(memory),
  /** The projected time until the server's disk and memory are full. */
  fullIn: z.optional(fullIn),
  /** The version of a user's machine that this replica has, and to which its group has yet to upgrade. */
  upgradesTo: z.optional(text),
  /** The user's code on this replica. */
  code: z.optional(deployedCode),
  /** The state machine version that the group uses. Sent by replicas. */
  machine: z.optional(tag),
  /** Present at a standby: its state has every write that was acknowledged this many ms ago. */
  standbyLagMs: z.optional(index),
  /** The first and the last index of the oldest block of the history, if it has records below the floor. */
  partlyDropped: z.optional(z.tuple([index, index])),
})
/** The status of one server: a line of `coppice status`. */
export type ProcessStatus = z.infer<typeof processStatusSchema>
const statusAnswer = z.strictObject({ kind: z.literal('statusAnswer'), requestId: index, status: processStatusSchema })

/**
 * Requests a member's state hash, so that the members can be compared at one index (I9). If `index` is 0, the primary
 * chooses an index, and all members hash their state at that index.
 */
const hashRequest = z.strictObject({
  kind: z.literal('hash'),
  requestId: index,
  index,
  /** Asks for a scrub that began at this `since` or later, or with 0 for a new one (V6). */
  scrubSince: z.optional(index),
})
const scrubReport = z.strictObject({
  /** The client polls with this time until `state` is `done`. */
  since: index,
  state: z.enum(['reading', 'repairing', 'done']),
  /** A number that changes while the replica makes progress. */
  progress: index,
  /** The number of damaged values, blocks and files that the pass has found. */
  damaged: index,
  /** The number of repairs since the process started. */
  repairs: index,
  /** Describes the damage that remains. */
  problems: z.array(text),
})
/** A replica's report on a check of all bytes of its store. */
export type ScrubReport = z.infer<typeof scrubReport>
/**
 * The answer to a hash request. `index` is the index at which the hash is taken. The client polls with this index until
 * `state` is `done`.
 */
const hashAnswer = z.strictObject({
  kind: z.literal('hashAnswer'),
  requestId: index,
  index,
  /**
   * `missed`: this server has taken no hash at that index. `notPrimary`: this server cannot choose an index, because it
   * is not the primary.
   */
  state: z.enum(['running', 'done', 'missed', 'notPrimary']),
  hash: z.string(),
  /** The answer to `scrubSince`, unless the replica has no disk. */
  scrub: z.optional(scrubReport),
})

/** Asks the primary for the current time. */
const timeRequest = z.strictObject({ kind: z.literal('time'), requestId: index })
const timeAnswer = z.strictObject({
  kind: z.literal('timeAnswer'),
  requestId: index,
  /** null if this server is not the primary, or cannot prove that it still is. */
  range: z.nullable(
    z.strictObject({
      /** A lower bound of true time, in ms since 1970. */
      earliestMs: index,
      /** An upper bound of true time; null if the clock error has no configured bound. */
      latestMs: z.nullable(index),
    }),
  ),
})

const getConfig = z.strictObject({ kind: z.literal('getConfig'), requestId: index, group })
const config = z.strictObject({
  kind: z.literal('config'),
  requestId: index,
  leader: nobodyOrNode,
  /** null: this server knows no such group (yet). */
  configuration: z.nullable(configurationSchema),
  /** The group was removed, and its name will never be used again. */
  ended: z.optional(z.literal(true)),
})
/**
 * Requests everything that the config service stores about a group (its Paxos register). The config leader returns the
 * current value. Any other config server returns the newest value that it has learned.
 */
const getGroup = z.strictObject({ kind: z.literal('getGroup'), requestId: index, group })
const groupAnswer = z.strictObject({
  kind: z.literal('groupAnswer'),
  requestId: index,
  leader: nobodyOrNode,
  state: z.nullable(configStateSchema),
})
const admin = z.strictObject({
  kind: z.literal('admin'),
  requestId: index,
  /** The unique id of this request, which stays the same across retries. */
  adminId: tag,
  group,
  /** The members of the next epoch, primary first. For a handover, only the new primary. */
  to: z.array(nodeIdSchema).check(z.maxLength(MAX_MEMBERS)),
  handover: z.optional(z.literal(true)),
  /** With `to`: the group's standbys from now on. By default they stay. */
  standbys: z.optional(z.array(nodeIdSchema).check(z.maxLength(MAX_MEMBERS))),
  /** Sets the affinity mode instead of changing members. `to` must be empty. */
  affinity: z.optional(affinitySchema.shape.mode),
  /** Turns lease reads on or off instead of changing members (L5). `to` must be empty. */
  leaseReads: z.optional(z.boolean()),
  /** Changes the timeouts instead of the members. `to` must be empty. */
  timeouts: z.optional(timeoutsChangeSchema),
  /**
   * Makes the group follow the size of the cluster. A request for group `main` also sets that size. `to` must be empty.
   */
  size: z.optional(clusterSizeSchema),
  /** Removes the group instead of changing members. Its name is never reused. */
  remove: z.optional(z.literal(true)),
  /**
   * If set, the request unregisters these lost replicas instead of changing members. If any of the replicas is still a
   * member, the request only starts an epoch without the replicas. A second request is then needed to unregister them.
   */
  unregister: z.optional(z.array(nodeIdSchema).check(z.minLength(1), z.maxLength(MAX_MEMBERS))),
  /** Promotes or demotes these replicas in all groups (F8). It is a request for group `main`. */
  roles: z.optional(
    z.strictObject({
      ids: z.array(nodeIdSchema).check(z.minLength(1), z.maxLength(MAX_MEMBERS)),
      mayVote: z.boolean(),
    }),
  ),
})
/**
 * Adds a config server, removes one, or adds one and then removes one (P6). The request is answered like an `admin`
 * request.
 */
const changeConfigServers = z.strictObject({
  kind: z.literal('changeConfigServers'),
  requestId: index,
  adminId: tag,
  change: configServerChangeSchema,
  /** The removed server keeps its id, and may be added again. */
  standby: z.optional(z.literal(true)),
})
const adminAnswer = z.strictObject({
  kind: z.literal('adminAnswer'),
  requestId: index,
  leader: nobodyOrNode,
  /** null if this server is not the leader. The client should then ask `leader`. */
  result: z.nullable(adminResultSchema),
})
export const clientToConfigSchema = z.discriminatedUnion('kind', [
  statusRequest,
  getConfig,
  getGroup,
  admin,
  changeConfigServers,
])
/** A message from a client to a config server. */
export type ClientToConfig = z.infer<typeof clientToConfigSchema>
export const configToClientSchema = z.discriminatedUnion('kind', [
  statusAnswer,
  config,
  groupAnswer,
  adminAnswer,
  denied,
])
/** A message from a config server to a client. */
export type ConfigToClient = z.infer<typeof configToClientSchema>
/** The client's zone. Sent when the connection opens and whenever an epoch starts. There is no reply. */
const clientZone = z.strictObject({
  kind: z.literal('zone'),
  zone: z.string().check(z.minLength(1), z.maxLength(MAX_ZONE_CHARS)),
})
/** K2: the receiver is now the home of a clerk that knows `epoch`. */
const attach = z.strictObject({ kind: z.literal('attach'), epoch: index })
export const clientToReplicaControlSchema = z.discriminatedUnion('kind', [
  statusRequest,
  hashRequest,
  getConfig,
  clientZone,
  attach,
  timeRequest,
  tokensRequest,
])
/** A control message from a client to a replica. */
export type ClientToReplicaControl = z.infer<typeof clientToReplicaControlSchema>
/**
 * Primary → its clerks: the members of the epoch that is being prepared. The clerks connect to them now, so that the
 * links are open when the epoch begins.
 */
const announced = z.strictObject({ kind: z.literal('announced'), epoch: index, members: z.array(serverSchema) })
/** How long the clerk waits before it dials another member, if it loses this one. The default is 0. */
const attached = z.strictObject({ kind: z.literal('attached'), delayMs: index })
/** The sender can no longer be the clerk's home, and names the next one. */
const moveTo = z.strictObject({ kind: z.literal('moveTo'), member: nobodyOrNode })
export const replicaToClientControlSchema = z.discriminatedUnion('kind', [
  statusAnswer,
  hashAnswer,
  config,
  announced,
  attached,
  moveTo,
  timeAnswer,
  tokensAnswer,
  denied,
])
/** A control message from a replica to a client. */
export type ReplicaToClientControl = z.infer<typeof replicaToClientControlSchema>
