// Messages from replicas to config servers (PROTOCOL 2, 3): reports, and replies to the steps of a reconfiguration.
import * as z from 'zod/mini'
import { nodeIdSchema, serverSchema } from '../cluster/config-state.ts'
import { MAX_MEMBERS, MAX_PROBED, MAX_ZONE_CHARS } from '../cluster/limits.ts'
import { access } from './access.ts'
import { group, index, memory, tag, text, versions } from './fields.ts'
import { lineage } from './lineage.ts'

/** The reason why a member asks the config service to replace either this member or another member. */
const trouble = z.strictObject({
  kind: z.enum(['fsync', 'uncommitted']),
  /** The duration of the problem, in ms. */
  sinceMs: z.number(),
  /** The members whose acknowledgements are missing. The reporter lists itself if it is waiting for its own fsync. */
  waitingFor: z.array(nodeIdSchema),
})
/**
 * The index at which the replica truncated its log when it was told to enter an epoch after `epoch`. The entries that
 * this truncation removed do not count as lost data.
 */
const cut = z.strictObject({ epoch: index, at: index })
/**
 * The number of operations from one zone that the primary has admitted since it became primary. Only zones that contain
 * a member are counted.
 */
const zoneWrites = z.strictObject({
  zone: z.string().check(z.minLength(1), z.maxLength(MAX_ZONE_CHARS)),
  operations: index,
})
/** The number of operations from one zone that the primary has admitted since it became primary. */
export type ZoneWrites = z.infer<typeof zoneWrites>
const ms = z.number().check(z.gte(0))
/** A replica's measurements, by which the config leader tells a slow server from a slow cluster (PROTOCOL 2.8). */
const timing = z.strictObject({
  /** The longest delay of the process in the last ten seconds: a late timer, or a wait for a processor. */
  lateMs: ms,
  /** Upgrade from 0.11.0: its replicas send this field, and its config servers require it. Nothing reads it. */
  meanLateMs: z.optional(ms),
  /** The mean duration of the log's writes in the last two seconds, or the age of an unfinished write if greater. */
  writeMs: ms,
  /** The typical delay of the process (see `Recent.typical`). */
  stallMs: ms,
  /** The typical duration of the log's writes. */
  syncMs: ms,
  /** The longest delay of the process in the last two seconds, or half the longest wait of a commit if greater. */
  jitterMs: ms,
  /** The resources that the replica's own work occupies. A replacement would inherit that work. */
  load: z.optional(z.array(z.enum(['cpu', 'link', 'disk'])).check(z.maxLength(3))),
  /** The replicas to or from which a slow message has made progress since the last report. */
  transfers: z.optional(z.array(nodeIdSchema).check(z.maxLength(MAX_PROBED))),
  /** Whether the process has stalled repeatedly (S1). */
  overloaded: z.boolean(),
  /** From the primary: the number of records that it committed in the last ten seconds, and the longest wait for one. */
  commits: z.optional(z.strictObject({ count: index, worstMs: ms })),
  /** The member that has stopped in the midst of steady writes: the primary, or the only backup that owes it an answer. */
  overdue: z.optional(nodeIdSchema),
  /**
   * How long this replica typically waits for each server: a primary for acknowledgements, and any replica for
   * probes. `lowMs` and `highMs` are nearly the shortest and the longest wait.
   */
  roundTrips: z.optional(
    z
      .array(z.strictObject({ id: nodeIdSchema, ms, lowMs: z.optional(ms), highMs: z.optional(ms) }))
      .check(z.maxLength(MAX_PROBED)),
  ),
})
/**
 * A report serves as registration, heartbeat and lease request. A replica sends one every renewMs to the config leader,
 * or to all config servers until it knows the leader.
 */
export const reportSchema = z.strictObject({
  kind: z.literal('report'),
  group,
  server: serverSchema,
  epoch: index,
  checkpointId: tag,
  /** The start of `epoch`, if the log has entries of it, which proves that it was active (M6). */
  entriesFrom: z.optional(index),
  /** The epoch of the last committed entry, and the start of that epoch (M6). */
  committedIn: z.optional(z.tuple([index, index])),
  /** Set from a restart until a primary or a new epoch has confirmed the replica's log (M7). */
  restarted: z.optional(z.literal(true)),
  sealedFor: index,
  /**
   * True if the replica was already the primary of this epoch, according to its durable claim, before its process
   * restarted. A restarted primary never proposes entries in the same epoch again.
   */
  cannotLead: z.boolean(),
  /** Whether the replica has learned, since its process started, that its epoch is active. */
  activated: z.boolean(),
  /**
   * Whether the replica is acting as primary: it has durably recorded that it leads `epoch`, and it admits operations.
   * The replica sends a report as soon as this becomes true.
   */
  leading: z.boolean(),
  nextIndex: index,
  durableIndex: index,
  commitIndex: index,
  /** The first index that the replica can send from its log. */
  base: index,
  cut: z.optional(cut),
  digest: tag,
  /**
   * All state machine versions that the replica's program supports, if there are several. The field `digest` holds the
   * version that the replica's state currently uses.
   */
  versions: z.optional(versions),
  /** If not empty, the replica requests a lease for `epoch` under this nonce (L1). */
  nonce: tag,
  /** The replica will count the requested lease as lasting only this many ms, instead of `leaseMs`. */
  leaseMs: z.optional(z.number().check(z.positive())),
  trouble: z.optional(trouble),
  /**
   * Set if the replica's process is about to exit. The group should then replace the replica now, instead of waiting
   * for the failure timeout T_fail.
   */
  leaving: z.optional(z.literal(true)),
  /**
   * Set if the group is quiescent (idle). The replica sends its next report only when the group wakes. Only additional
   * groups set this field.
   */
  rests: z.optional(z.literal(true)),
  /** The first group of this process is quiescent: the replica asks for no lease and reports less often. */
  idle: z.optional(z.literal(true)),
  /**
   * The version of an idle or lightly loaded replica's configuration. If it is current, the leader may answer with its
   * next heartbeat instead of at once.
   */
  knownVersion: z.optional(index),
  /** The size of the history that the replica still has to copy or verify, in bytes. */
  missingHistory: z.optional(index),
  /** Writes by zone, which a primary reports periodically while affinity is on. */
  writes: z.optional(z.array(zoneWrites).check(z.maxLength(MAX_MEMBERS))),
  /** The free disk space for writes in bytes, minus the space needed for the next snapshot. */
  freeDiskBytes: index,
  /** The disk space for a copy of the state that `freeDiskBytes` excludes, if its size is known. */
  copyBytes: z.optional(index),
  /** The server's memory limit and free memory, if the system reports them. */
  memory: z.optional(memory),
  /** The latency of a small durable write, in ms, once it is known. */
  diskMs: z.optional(z.number().check(z.gte(0))),
  timing: z.optional(timing),
  /** The number of members with which the group is to be formed, if specified. */
  wanted: z.optional(z.int().check(z.gte(1), z.lte(MAX_MEMBERS))),
  /** Set if the replica was started as a standby (F3). */
  nonVoting: z.optional(z.literal(true)),
  /** Set once a standby has caught up for the first time, so that it holds a state of the group. */
  isStandby: z.optional(z.literal(true)),
})
/** A replica's report, which serves as its registration, heartbeat and lease request. */
export type Report = z.infer<typeof reportSchema>
/** A member's estimate of the log's time, taken when the member answered the seal request. */
const logTime = z.strictObject({
  /**
   * The epoch of the last primary from which this member received a message. If the log has entries of a later epoch,
   * the other time fields must be ignored.
   */
  epoch: index,
  /** A lower bound of the log's time, by the clock of this process. */
  sureMs: index,
  /**
   * The last time value that this member received from the primary; `sureMs` is counted from this value. The primary
   * may have written later times into entries that this member lacks, and those times may lower the bound `sureMs`.
   */
  sureWordMs: index,
  /**
   * Like `sureMs`, a lower bound of the log's time, but including the time that passed on the host's clocks before this
   * process started. This value is used only if several members confirm it.
   */
  keptMs: index,
  keptWordMs: index,
  /** A lower bound of true time. A client may already have received this bound. */
  earliestMs: index,
})
/** A sealed member's report of the log's time. */
export type MemberTime = z.infer<typeof logTime>
const sealReply = z.strictObject({
  kind: z.literal('sealReply'),
  group,
  epoch: index, // the epoch that the request named
  ok: z.boolean(),
  /**
   * The reason for a failure: the member has lost data, it is in an older epoch, or another attempt has progressed
   * further.
   */
  reason: text,
  ownEpoch: index,
  sealedFor: index,
  nextIndex: index,
  base: index,
  commitIndex: index,
  lineage,
  cut: z.optional(cut),
  digest: tag,
  /** The member's estimate of the log's time. */
  time: z.optional(logTime),
})
const learnReply = z.strictObject({
  kind: z.literal('learnReply'),
  group,
  attempt: tag,
  state: z.enum(['learning', 'ready', 'failed']),
  reason: text,
  nextIndex: index,
  how: z.enum(['none', 'delta', 'full']),
  bytes: index,
  /** As in a report. */
  missingHistory: z.optional(index),
})
const enterReply = z.strictObject({
  kind: z.literal('enterReply'),
  group,
  epoch: index,
  checkpointId: tag,
  ok: z.boolean(),
  /**
   * True if the member is still installing the state; the config leader then repeats the request. If `busy` is false
   * and the request was rejected, `reason` explains why.
   */
  busy: z.boolean(),
  reason: text,
  how: z.enum(['none', 'delta', 'full']),
  bytes: index,
  /**
   * The nonce of a lease request for the new epoch. The config leader answers this lease request in the same Paxos
   * round that activates the epoch.
   */
  nonce: tag,
})
const relinquished = z.strictObject({ kind: z.literal('relinquished'), group, epoch: index })
/**
 * The primary's reply to a drain request. No write is in flight and the primary admits no new writes. All members
 * therefore have the same nextIndex when they are sealed.
 */
const drained = z.strictObject({ kind: z.literal('drained'), group, epoch: index, nextIndex: index })
/**
 * The replica's core waits for user code, and may be unable to report (PROTOCOL 2.8, S7). `ms` is the longest time for
 * which that has lately held up its inputs.
 */
const machineWaits = z.strictObject({ kind: z.literal('machineWaits'), group, ms })
/** The servers at whose registered addresses this replica could not connect just now (S8). */
const dialFailures = z.strictObject({
  kind: z.literal('dialFailures'),
  group,
  ids: z.array(nodeIdSchema).check(z.maxLength(256)),
})
export const replicaToConfigSchema = z.discriminatedUnion('kind', [
  reportSchema,
  sealReply,
  learnReply,
  enterReply,
  relinquished,
  drained,
  machineWaits,
  dialFailures,
  access,
])
/** A message from a replica to a config server. */
export type ReplicaToConfig = z.infer<typeof replicaToConfigSchema>
