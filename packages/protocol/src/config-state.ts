// The value of a group's Paxos register (PROTOCOL 1), which is everything that the config service stores about the
// group.
import { z } from 'zod'
import { MAX_MEMBERS, MAX_ZONE_CHARS } from './limits.js'
import { paramsSchema } from './params.js'

/** The zod schema of a `NodeId`. */
export const nodeIdSchema = z.string().regex(/^[a-z0-9][a-z0-9._-]{0,63}$/)
const index = z.number().int().min(0)

/** The zod schema of a `ServerEntry`. */
export const serverSchema = z.strictObject({
  id: nodeIdSchema,
  storeId: z.string().min(1).max(64),
  /** host:port of its WebSocket server. */
  address: z.string().min(1).max(255),
  /** The server's zone, such as a data centre or a rack. */
  zone: z.string().max(MAX_ZONE_CHARS).optional(),
})
/** A replica server that registered: member, spare or learner. */
export type ServerEntry = z.infer<typeof serverSchema>

/** The zod schema of a `ConfigServerEntry`. */
export const configServerSchema = z.strictObject({
  id: nodeIdSchema,
  /**
   * The id of the only store that may vote under this server id. A server with the same id but another store has lost
   * its data and may not vote.
   */
  storeId: z.string().min(1).max(64),
  address: z.string().min(1).max(255),
})
/** A voting config server, with the id of its store. */
export type ConfigServerEntry = z.infer<typeof configServerSchema>
/**
 * A change of the config servers that an operator has requested. If both fields are set, the addition happens before
 * the removal.
 */
export const configServerChangeSchema = z.strictObject({
  add: z.strictObject({ id: nodeIdSchema, address: z.string().min(1).max(255) }).nullable(),
  remove: nodeIdSchema.nullable(),
})
/**
 * A change of the config servers that an operator has requested. If both fields are set, the addition happens before
 * the removal.
 */
export type ConfigServerChange = z.infer<typeof configServerChangeSchema>

/** The reason for which an epoch was started. */
export const causeSchema = z.enum(['bootstrap', 'failover', 'restore', 'operator', 'leave', 'affinity'])
/** The reason for which an epoch was started. */
export type Cause = z.infer<typeof causeSchema>

export const catchUpSchema = z.strictObject({
  id: nodeIdSchema,
  how: z.enum(['none', 'delta', 'full']),
  /** The bytes transferred to the member, before and after the seal. */
  bytes: index,
  /** The duration of the transfer, in ms. */
  ms: z.number().min(0).default(0),
  /** The part of `bytes` that LEARN transferred while the old epoch was running. */
  learnedBytes: index.default(0),
})
/** How one member caught up to the start of an epoch. Times are by the leader's clock. */
export type CatchUp = z.infer<typeof catchUpSchema>

export const epochSummarySchema = z.strictObject({
  epoch: index,
  members: z.array(nodeIdSchema),
  start: index,
  cause: causeSchema,
  /** A message that names the requester or the failed member. */
  detail: z.string().max(500),
  catchUp: z.array(catchUpSchema),
  /**
   * The write pause in ms, by the leader's clock. The pause starts when the previous epoch stopped admitting writes
   * (after a drain) or stopped committing them, and ends when this epoch's primary could admit writes. null if the
   * pause is not known yet, or if the leader's term or the epoch ended before it was measured.
   */
  writePauseMs: z.number().min(0).nullable(),
  /**
   * The part of the pause in which no member held a lease, in ms. It lasts from when the last lease of the old epoch
   * was relinquished until the first lease of the new epoch was granted.
   */
  readPauseMs: z.number().min(0).nullable().default(null),
})
/** One line of `coppice epochs`. The register keeps the newest 64, or fewer in a cluster of more than 64 groups. */
export type EpochSummary = z.infer<typeof epochSummarySchema>

export const adminResultSchema = z.strictObject({
  requestId: z.string().max(64),
  ok: z.boolean(),
  message: z.string().max(2000),
  epoch: index,
})
/** The result of an operator's request. It is stored so that a retry of the request gets the same result. */
export type AdminResult = z.infer<typeof adminResultSchema>

export const configStateSchema = z.strictObject({
  clusterId: z.string().min(1).max(64),
  group: nodeIdSchema,
  /**
   * The version of the register, which grows by one with every chosen value. 0 means that no value has been chosen yet.
   */
  version: index,
  /** The active epoch; 0 before bootstrap. */
  epoch: index,
  /** Members of `epoch`, primary first. */
  members: z.array(nodeIdSchema),
  /**
   * The first index of `epoch`. In epoch 0 this is 0, unless the group must start from a restored state, in which case
   * it is the end of that state (P7).
   */
  start: index,
  /** checkpointId with which `epoch` was entered; '' for epoch 0. */
  checkpointId: z.string().max(64),
  /** The highest epoch number that has been reserved for an attempt at a reconfiguration. */
  reservedEpoch: index,
  /** How many members the group should have. */
  wanted: z.number().int().min(1).max(MAX_MEMBERS),
  servers: z.array(serverSchema),
  /**
   * In `main`, the config servers that vote for every group (P6). In other groups, a copy of that list for their
   * replicas and clerks.
   */
  configServers: z.array(configServerSchema),
  /**
   * The ids of the cluster's former config servers, which are never used again. Only the register of `main` has them.
   */
  formerConfigServers: z.array(nodeIdSchema).default([]),
  params: paramsSchema,
  adminResults: z.array(adminResultSchema),
  history: z.array(epochSummarySchema),
})
/** The value of a group's register: all that the config service knows of the group. */
export type ConfigState = z.infer<typeof configStateSchema>

/** The part of a register that replicas and clerks need. Grants, activations and config answers carry it. */
export const configurationSchema = z.strictObject({
  clusterId: z.string().min(1).max(64),
  group: nodeIdSchema,
  version: index,
  epoch: index,
  members: z.array(nodeIdSchema),
  start: index,
  checkpointId: z.string().max(64),
  servers: z.array(serverSchema),
  configServers: z.array(configServerSchema),
  params: paramsSchema,
})
/** The part of a register that replicas and clerks need. Grants, activations and config answers carry it. */
export type Configuration = z.infer<typeof configurationSchema>

/** Extracts the configuration from a register's value. */
export function configurationOf(s: ConfigState): Configuration {
  const { clusterId, group, version, epoch, members, start, checkpointId, servers, configServers, params } = s
  return { clusterId, group, version, epoch, members, start, checkpointId, servers, configServers, params }
}
