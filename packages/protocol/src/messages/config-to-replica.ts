// Messages from config servers to replicas (PROTOCOL 2, 3): leases, and the steps of a reconfiguration.
import { z } from 'zod'
import { configurationSchema, serverSchema } from '../config-state.js'
import { askAccess } from './access.js'
import { group, index, lineage, nobodyOrNode, tag, text } from './fields.js'

/** If present, the group rejects writes that need free space, for this reason. Since protocol 6. */
const noSpace = text.optional()
/** L2: the lease asked for by `nonce` is granted. */
const grant = z.strictObject({
  kind: z.literal('grant'),
  group,
  epoch: index,
  nonce: tag,
  configuration: configurationSchema,
  noSpace,
})
/** The reply to a report that grants no lease. It names the leader and the chosen configuration. */
const answer = z.strictObject({
  kind: z.literal('answer'),
  group,
  nonce: tag,
  reason: text,
  leader: nobodyOrNode,
  configuration: configurationSchema.nullable(),
  noSpace,
  /** The group was removed. A server that hosts it as an additional group moves its data aside. */
  ended: z.literal(true).optional(),
})
/** Activation pushed at once (PROTOCOL 2.7). */
const activate = z.strictObject({ kind: z.literal('activate'), group, configuration: configurationSchema })
const seal = z.strictObject({ kind: z.literal('seal'), group, epoch: index, prev: index })
const learn = z.strictObject({
  kind: z.literal('learn'),
  group,
  attempt: tag,
  /** The currently running epoch, whose committed prefix is copied. */
  epoch: index,
  source: serverSchema,
})
const enter = z.strictObject({
  kind: z.literal('enter'),
  group,
  epoch: index,
  prev: index,
  checkpointId: tag,
  start: index,
  /** Lineage of the source up to `start`, without (epoch, start). */
  lineage,
  digest: tag,
  /**
   * Sealed members that can ship [base, start), the source first. Empty for epoch 1: every store is
   * at genesis.
   */
  sources: z.array(z.strictObject({ server: serverSchema, base: index })),
  /** Members of the new epoch, primary first, with their addresses. */
  members: z.array(serverSchema),
  params: configurationSchema.shape.params,
  /**
   * Lower bounds of the log's time and of true time, as the members of `prev` jointly confirm them. Since protocol 4.
   */
  time: z.strictObject({ elapsedMs: index, wordMs: index, earliestMs: index }).optional(),
})
const relinquish = z.strictObject({ kind: z.literal('relinquish'), group, epoch: index })
/**
 * Planned changes only, while `prev` runs: these will be the members of `epoch`, primary first.
 * Nothing is stopped yet.
 */
const announce = z.strictObject({
  kind: z.literal('announce'),
  group,
  epoch: index,
  prev: index,
  members: z.array(serverSchema),
})
/**
 * Planned changes only: the primary of `prev` stops admitting writes and redirects to the primary of `epoch`, which
 * holds requests until it leads.
 */
const drain = z.strictObject({
  kind: z.literal('drain'),
  group,
  epoch: index,
  prev: index,
  members: z.array(serverSchema),
})
/** The attempt at `epoch` was abandoned: admit writes again and stop holding requests. */
const resume = z.strictObject({ kind: z.literal('resume'), group, epoch: index })
/**
 * Allows a leaving server to exit: the group either continues without it or cannot, so there is nothing to wait for.
 */
const mayLeave = z.strictObject({ kind: z.literal('mayLeave'), group })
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
  askAccess,
])
/** A message from a config server to a replica (PROTOCOL 2, 3). */
export type ConfigToReplica = z.infer<typeof configToReplicaSchema>
