// The JSON parts of a backup file. The byte layout is in replica/src/shell/backup: blocks.ts for one group, and
// backup-file.ts for a cluster.
import * as z from 'zod/mini'
import { nodeIdSchema } from '../cluster/config-state.ts'
import { MAX_MEMBERS } from '../cluster/limits.ts'
import { paramsSchema } from '../cluster/params.ts'
import { timelineSchema } from './timeline.ts'

const index = z.int().check(z.gte(0))
const lineage = z.array(z.tuple([index, index]))

/** The zod schema of a `BackupHead`. */
export const backupHeadSchema = z.object({
  /** The id of the cluster. */
  cluster: z.string(),
  group: nodeIdSchema,
  /**
   * The id of the replica that supplied the state. The next field, `epoch`, is that replica's epoch at the time of the
   * backup.
   */
  from: nodeIdSchema,
  epoch: index,
  /** The time of the backup as an ISO date, by the clock of the replica that supplied the state. */
  takenAt: z.iso.datetime(),
  /** The backup holds all entries below this index. */
  index,
  /**
   * Whether all entries in the backup were committed. If the group had no primary, the backup holds everything on the
   * replica's disk, committed or not.
   */
  committed: z.boolean(),
  /** The state machine version and log format that the group was using. */
  version: z.string().check(z.minLength(1)),
  /** The lineage of the log: the list of its epochs, each with the index of the first entry that the epoch wrote. */
  lineage,
  /** The approximate size of the log after the snapshot, for showing progress. Absent in files before 0.7.0. */
  logBytes: z.optional(index),
  /** Set if compacted or purged values could not be left out. Absent in files before 0.8.0. */
  hasOldValues: z.optional(z.boolean()),
  /** Dates the key history. Absent in files before 0.8.0. */
  timeline: z.optional(timelineSchema),
  /** The snapshot that precedes the log, or null if the log starts at genesis (the first entry of a new group). */
  snapshot: z.nullable(
    z.object({
      snapshotId: z.string(),
      index,
      lineage,
      chunks: index,
      totalBytes: index,
      digest: z.string(),
    }),
  ),
  /** The CAs of users as PEM, and whether a password needs a certificate too. */
  clientTrust: z.optional(z.object({ cas: z.string(), requiresCertificate: z.boolean() })),
})
/** The header of one group's backup. */
export type BackupHead = z.infer<typeof backupHeadSchema>

/** The zod schema of a `BackupEnd`. */
export const backupEndSchema = z.object({ blocks: index, bytes: index })
/**
 * The end marker of one group's backup. The marker holds the number of preceding blocks and the total size of their
 * content in bytes.
 */
export type BackupEnd = z.infer<typeof backupEndSchema>

export const backupManifestSchema = z.object({
  /** The groups in the file, in order. If the file contains `main`, that group comes first. */
  groups: z.array(nodeIdSchema).check(z.minLength(1)),
  /** Groups of the cluster that are not in the file. */
  omitted: z.array(z.object({ group: nodeIdSchema, reason: z.string() })),
  /** False if the key history was left out on request. Absent in files before 0.9.0. */
  hasHistory: z.optional(z.boolean()),
  /** Set if the file was only kept on condition that it lacks no value. Absent in files before 0.9.0. */
  hasAllValues: z.optional(z.boolean()),
  /** Removed groups, whose names stay reserved after a restore. */
  removedGroups: z.array(nodeIdSchema),
  /** Present and former config servers. A restored cluster does not accept their ids. */
  configServers: z.array(nodeIdSchema),
  /** The addresses of the cluster's config servers and replicas. */
  addresses: z.object({ configServers: z.array(z.string()), replicas: z.array(z.string()) }),
  /** Fingerprints of the cluster's CAs. Empty for a cluster without TLS. */
  ca: z.array(z.string()),
  /** The additional names in the servers' certificates. */
  certificateNames: z.optional(z.array(z.string())),
  /** The CA with its private key, as PEM. */
  authority: z.optional(z.object({ key: z.string(), certificates: z.string(), leftOut: z.array(nodeIdSchema) })),
})
/** The description of the cluster at the start of a backup file of format 2. */
export type BackupManifest = z.infer<typeof backupManifestSchema>

export const machineCodeSchema = z.record(z.string().check(z.regex(/^[^/\\]+-\d+\.(mjs|json)$/)), z.string())
/** The stored bundles of a user's state machine and their manifests, by file name. */
export type MachineCode = z.infer<typeof machineCodeSchema>

export const groupSettingsSchema = z.object({
  wanted: z.optional(z.int().check(z.gte(1), z.lte(MAX_MEMBERS))),
  /** Present if the group had named standbys, so that `wanted` does not count all of its copies. */
  hasStandbys: z.optional(z.literal(true)),
  params: z.optional(paramsSchema),
  /** The module that implements the group's state machine, as the operator specified it in `coppice group create`. */
  machine: z.optional(z.string().check(z.minLength(1))),
  code: z.optional(machineCodeSchema),
})
/**
 * A group's settings in a backup file: everything that the file stores about the group except its state. A field is
 * absent if no server could supply its value.
 */
export type GroupSettings = z.infer<typeof groupSettingsSchema>
