// Messages from config servers to replicas (PROTOCOL 2, 3): leases, and the steps of a reconfiguration.
import * as z from 'zod/mini'
import { configurationSchema, nodeIdSchema, serverSchema } from '../cluster/config-state.ts'
import { MAX_PROBED } from '../cluster/limits.ts'
import { askAccess } from './access.ts'
import { group, index, nobodyOrNode, tag, text } from './fields.ts'
import { lineage } from './lineage.ts'

/** If present, the group rejects writes that need free space, for this reason. */
const noSpace = z.optional(text)
/** Grants the lease that was requested with `nonce` (L2). */
const grant = z.strictObject({
  kind: z.literal('grant'),
  group,
  epoch: index,
  nonce: tag,
  configuration: configurationSchema,
  noSpace,
})
/**
 * The reply to a replica's report when no lease is granted. The reply contains the id of the config leader and the
 * chosen configuration.
 */
const answer = z.strictObject({
  kind: z.literal('answer'),
  group,
  nonce: tag,
  reason: text,
  leader: nobodyOrNode,
  configuration: z.nullable(configurationSchema),
  noSpace,
  /**
   * Set if the group was removed. A server that hosts the group as an additional group then moves the group's data
   * aside.
   */
  ended: z.optional(z.literal(true)),
  /** The checkpoint of the replica's epoch, if that belongs to another history of the group (M6). */
  forked: z.optional(tag),
  /** With `forked`: the first index at which the two histories differ, if the leader knows it. */
  forkedAt: z.optional(index),
})
/** Announces the activation of an epoch as soon as it is chosen (PROTOCOL 2.7). */
const activate = z.strictObject({ kind: z.literal('activate'), group, configuration: configurationSchema })
const seal = z.strictObject({ kind: z.literal('seal'), group, epoch: index, prev: index })
const learn = z.strictObject({
  kind: z.literal('learn'),
  group,
  attempt: tag,
  /** The currently running epoch, whose committed prefix is copied. */
  epoch: index,
  source: serverSchema,
  /** The receiver is on probation: it only follows the log (PROTOCOL 2.8, S5). */
  standby: z.optional(z.literal(true)),
})
const enter = z.strictObject({
  kind: z.literal('enter'),
  group,
  epoch: index,
  prev: index,
  checkpointId: tag,
  start: index,
  /**
   * The source's lineage (its epochs and their start indexes) up to `start`. The list does not include the new epoch's
   * own pair (epoch, start).
   */
  lineage,
  digest: tag,
  /**
   * The sealed members that can send the entries [base, start), with the preferred source first. The list is empty for
   * epoch 1, because every log then holds only the genesis entry.
   */
  sources: z.array(z.strictObject({ server: serverSchema, base: index })),
  /** Members of the new epoch, primary first, with their addresses. */
  members: z.array(serverSchema),
  params: configurationSchema.shape.params,
  /**
   * Lower bounds of the log's time and of true time. The bounds are derived from the seal replies of the members of
   * epoch `prev`.
   */
  time: z.optional(z.strictObject({ elapsedMs: index, wordMs: index, earliestMs: index })),
})
const relinquish = z.strictObject({ kind: z.literal('relinquish'), group, epoch: index })
/**
 * Announces the members of the upcoming `epoch`, primary first. The message is sent only in planned changes, while
 * epoch `prev` is still running. Epoch `prev` continues to run.
 */
const announce = z.strictObject({
  kind: z.literal('announce'),
  group,
  epoch: index,
  prev: index,
  members: z.array(serverSchema),
})
/**
 * Starts the drain of a planned change. The old primary (of epoch `prev`) stops admitting writes and redirects clients
 * to the new primary (of `epoch`). The new primary queues the clients' requests until it can execute them.
 */
const drain = z.strictObject({
  kind: z.literal('drain'),
  group,
  epoch: index,
  prev: index,
  members: z.array(serverSchema),
})
/** Reports that the attempt at `epoch` was abandoned. The receiver admits writes again and stops holding requests. */
const resume = z.strictObject({ kind: z.literal('resume'), group, epoch: index })
/**
 * Allows a server that is shutting down to exit. The message is sent when the group has continued without that server,
 * or when the group cannot continue without it. In both cases the server has no reason to wait longer.
 */
const mayLeave = z.strictObject({ kind: z.literal('mayLeave'), group })
/** Asks a member to probe these servers, and to report the round trips (PROTOCOL 2.8). */
const measure = z.strictObject({
  kind: z.literal('measure'),
  group,
  servers: z.array(nodeIdSchema).check(z.maxLength(MAX_PROBED)),
})
/**
 * The idle leader's heartbeat. It answers a report to which the leader had nothing to say, and asks for the next one
 * (PROTOCOL 2).
 */
const heartbeat = z.strictObject({ kind: z.literal('heartbeat'), group })
export const configToReplicaSchema = z.discriminatedUnion('kind', [
  grant,
  answer,
  activate,
  seal,
  learn,
  enter,
  relinquish,
  announce,
  drain,
  resume,
  mayLeave,
  measure,
  heartbeat,
  askAccess,
])
/** A message from a config server to a replica (PROTOCOL 2, 3). */
export type ConfigToReplica = z.infer<typeof configToReplicaSchema>
