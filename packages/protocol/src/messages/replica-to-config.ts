// What replicas say to config servers (PROTOCOL 2, 3): reports, and answers in an attempt at an epoch.
import { z } from 'zod'
import { nodeIdSchema, serverSchema } from '../config-state.js'
import { MAX_MEMBERS, MAX_ZONE_CHARS } from '../limits.js'
import { access } from './access.js'
import { group, index, lineage, memory, tag, text, versions } from './fields.js'

/** Why a member asks to be replaced, or to have another replaced. */
const trouble = z.strictObject({
  kind: z.enum(['fsync', 'uncommitted']),
  /** For how long, ms. */
  sinceMs: z.number(),
  /** Members whose acks are missing (the reporter itself for its own fsync). */
  waitingFor: z.array(nodeIdSchema),
})
/**
 * Where an ENTER that followed `epoch` made this store cut its log: what it held above is no loss.
 */
const cut = z.strictObject({ epoch: index, at: index })
/**
 * Operations of clerks of one zone that the primary admitted since it leads; zones of members only.
 */
const zoneWrites = z.strictObject({ zone: z.string().min(1).max(MAX_ZONE_CHARS), operations: index })
/** Operations of clerks of one zone that the primary admitted since it leads. */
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
  /** Its claim of `epoch` is durable: it admits operations. Told at once. */
  leading: z.boolean(),
  nextIndex: index,
  durableIndex: index,
  commitIndex: index,
  /** First index its log can ship. */
  base: index,
  cut: cut.optional(),
  digest: tag,
  /**
   * All versions that its program has, where there are several; `digest` is the one its state goes
   * by.
   */
  versions: versions.optional(),
  /** Non-empty: grant me a lease for `epoch` (L1). */
  nonce: tag,
  trouble: trouble.optional(),
  /**
   * Its process is about to end: the group should go on without it, now rather than after T_fail.
   */
  leaving: z.literal(true).optional(),
  /**
   * Nothing happens in its group: it reports next when something does. Since protocol 7, by groups beside
   * the first one of their process.
   */
  rests: z.literal(true).optional(),
  /** The first group of this process is quiescent: the replica asks for no lease and reports less often. Since protocol 8. */
  idle: z.literal(true).optional(),
  /** Told by a primary now and then, while it should follow its writers. */
  writes: z.array(zoneWrites).max(MAX_MEMBERS).optional(),
  /** What is left for what is written, beside the next snapshot. */
  freeDiskBytes: index,
  /** Since protocol 6, where it is known. */
  memory: memory.optional(),
  /** What a small durable write takes on its disk; said since protocol 4, once it is known. */
  diskMs: z.number().min(0).optional(),
  /** How many members its group shall have when it is formed. Since protocol 7, where somebody said it. */
  wanted: z.number().int().min(1).max(MAX_MEMBERS).optional(),
})
/** Registration, heartbeat and lease request of a replica in one. */
export type Report = z.infer<typeof reportSchema>
/** The log's time at a sealed member, when it answered. */
const logTime = z.strictObject({
  /**
   * Epoch of the last primary it heard of; where a later one has entries, the rest says nothing.
   */
  epoch: index,
  /** The log's time, at the least, by the clock of its process. */
  sureMs: index,
  /**
   * The newest word that counts from: what was said later, in entries that this member lacks, may
   * make it less.
   */
  sureWordMs: index,
  /**
   * The same with what the machine's clocks say of the time before its process began: several
   * members must agree.
   */
  keptMs: index,
  keptWordMs: index,
  /** True time, at the least: somebody may have been told so. */
  earliestMs: index,
})
/** What a sealed member says of the log's time. */
export type MemberTime = z.infer<typeof logTime>
const sealReply = z.strictObject({
  kind: z.literal('sealReply'),
  group,
  epoch: index, // r, as asked
  ok: z.boolean(),
  /** When not ok, in plain words; amnesia, older, or another attempt got further. */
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
  /** `busy`: installing, ask again. Otherwise a refusal in plain words. */
  busy: z.boolean(),
  reason: text,
  how: z.enum(['none', 'delta', 'full']),
  bytes: index,
  /** Lease request for the epoch entered, answered by the round that activates it. */
  nonce: tag,
})
const relinquished = z.strictObject({ kind: z.literal('relinquished'), group, epoch: index })
/**
 * Answer to drain: nothing is in flight here and nothing more is admitted, so that all seal at the
 * same next.
 */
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
/** What replicas say to config servers. */
export type ReplicaToConfig = z.infer<typeof replicaToConfigSchema>
