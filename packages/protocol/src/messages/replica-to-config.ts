// Messages from replicas to config servers (PROTOCOL 2, 3): reports, and replies to the steps of a reconfiguration.
import { z } from 'zod'
import { nodeIdSchema, serverSchema } from '../config-state.js'
import { MAX_MEMBERS, MAX_ZONE_CHARS } from '../limits.js'
import { access } from './access.js'
import { group, index, lineage, memory, tag, text, versions } from './fields.js'

/** Why a member asks to be replaced, or to have another replaced. */
const trouble = z.strictObject({
  kind: z.enum(['fsync', 'uncommitted']),
  /** The duration of the problem, in ms. */
  sinceMs: z.number(),
  /** Members whose acks are missing (the reporter itself for its own fsync). */
  waitingFor: z.array(nodeIdSchema),
})
/**
 * The index at which an ENTER after `epoch` made this store truncate its log. Entries above it do not count as lost.
 */
const cut = z.strictObject({ epoch: index, at: index })
/**
 * The number of operations from one zone that the primary has admitted since it began to lead. Only for zones of
 * members.
 */
const zoneWrites = z.strictObject({ zone: z.string().min(1).max(MAX_ZONE_CHARS), operations: index })
/** The number of operations from one zone that the primary has admitted since it began to lead. */
export type ZoneWrites = z.infer<typeof zoneWrites>
/**
 * Registration, heartbeat and lease request in one; sent every renewMs to the config leader (to all
 * until it is known).
 */
export const reportSchema = z.strictObject({
  kind: z.literal('report'),
  group,
  server: serverSchema,
  epoch: index,
  checkpointId: tag,
  sealedFor: index,
  /**
   * claim == epoch was durable before this incarnation started: it will never propose in this epoch
   * again.
   */
  cannotLead: z.boolean(),
  /** Whether this incarnation has learned the activation of its epoch. */
  activated: z.boolean(),
  /** The replica's claim of `epoch` is durable, and it admits operations. Reported immediately. */
  leading: z.boolean(),
  nextIndex: index,
  durableIndex: index,
  commitIndex: index,
  /** First index its log can ship. */
  base: index,
  cut: cut.optional(),
  digest: tag,
  /** All versions that the program supports, if there are several. `digest` is the one that the state uses. */
  versions: versions.optional(),
  /** Non-empty: grant me a lease for `epoch` (L1). */
  nonce: tag,
  trouble: trouble.optional(),
  /** The process is about to exit, so the group should continue without it now rather than after T_fail. */
  leaving: z.literal(true).optional(),
  /** The group is quiescent, and the next report comes when it wakes. Only for additional groups. Since protocol 7. */
  rests: z.literal(true).optional(),
  /** The first group of this process is quiescent: the replica asks for no lease and reports less often. Since protocol 8. */
  idle: z.literal(true).optional(),
  /** Writes by zone, which a primary reports periodically while affinity is on. */
  writes: z.array(zoneWrites).max(MAX_MEMBERS).optional(),
  /** Free disk space for writes, less the space for the next snapshot. */
  freeDiskBytes: index,
  /** Since protocol 6, where it is known. */
  memory: memory.optional(),
  /** The latency of a small durable write, in ms, once it is known. Since protocol 4. */
  diskMs: z.number().min(0).optional(),
  /** The number of members with which the group is to be formed, if specified. Since protocol 7. */
  wanted: z.number().int().min(1).max(MAX_MEMBERS).optional(),
})
/** Registration, heartbeat and lease request of a replica in one. */
export type Report = z.infer<typeof reportSchema>
/** The log's time at a sealed member, when it answered. */
const logTime = z.strictObject({
  /**
   * The epoch of the last primary that this member received a message from. If a later epoch has entries, the other
   * fields are meaningless.
   */
  epoch: index,
  /** A lower bound of the log's time, by the clock of this process. */
  sureMs: index,
  /**
   * The primary's latest statement of the time, from which `sureMs` counts. Later statements, in entries that this
   * member lacks, may lower the bound.
   */
  sureWordMs: index,
  /**
   * Like `sureMs`, but including what the host's clocks measured before this process started. Several members must
   * agree on it.
   */
  keptMs: index,
  keptWordMs: index,
  /** A lower bound of true time, which may already have been returned to a client. */
  earliestMs: index,
})
/** A sealed member's report of the log's time. */
export type MemberTime = z.infer<typeof logTime>
const sealReply = z.strictObject({
  kind: z.literal('sealReply'),
  group,
  epoch: index, // r, as asked
  ok: z.boolean(),
  /** The reason, if not ok: lost data, an older epoch, or another attempt that got further. */
  reason: text,
  ownEpoch: index,
  sealedFor: index,
  nextIndex: index,
  base: index,
  commitIndex: index,
  lineage,
  cut: cut.optional(),
  digest: tag,
  /** Since protocol 4. */
  time: logTime.optional(),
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
})
const enterReply = z.strictObject({
  kind: z.literal('enterReply'),
  group,
  epoch: index,
  checkpointId: tag,
  ok: z.boolean(),
  /** `busy`: still installing, so ask again. Otherwise `reason` explains the rejection. */
  busy: z.boolean(),
  reason: text,
  how: z.enum(['none', 'delta', 'full']),
  bytes: index,
  /** Lease request for the epoch entered, answered by the round that activates it. */
  nonce: tag,
})
const relinquished = z.strictObject({ kind: z.literal('relinquished'), group, epoch: index })
/** The reply to drain: nothing is in flight and nothing more is admitted, so all members seal at the same nextIndex. */
const drained = z.strictObject({ kind: z.literal('drained'), group, epoch: index, nextIndex: index })
export const replicaToConfigSchema = z.discriminatedUnion('kind', [
  reportSchema,
  sealReply,
  learnReply,
  enterReply,
  relinquished,
  drained,
  access,
])
/** A message from a replica to a config server. */
export type ReplicaToConfig = z.infer<typeof replicaToConfigSchema>
