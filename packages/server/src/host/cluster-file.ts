// DATA/cluster.json, through which other commands find a dev cluster, and a later start reuses its ports.
import { join } from 'node:path'
import { MAX_ZONE_CHARS, nodeIdSchema } from '@coppice/protocol'
import * as z from 'zod'
import { readStateFile, writeStateFile } from '../base/state-file.ts'

const processSchema = z.strictObject({
  id: nodeIdSchema,
  address: z.string(),
  /** The process id, or 0 if the process is not running. */
  pid: z.number().int().min(0),
  /** The start time that the operating system reports. Together with the pid, it identifies a process uniquely. */
  startTime: z.string(),
  /** The zone of a replica. */
  zone: z.string().min(1).max(MAX_ZONE_CHARS).optional(),
})
const clusterFileSchema = z.strictObject({
  format: z.literal(1),
  group: nodeIdSchema,
  wanted: z.number().int(),
  /** The `coppice dev` process; pid 0 when it has stopped. */
  dev: z.strictObject({ pid: z.number().int(), startTime: z.string() }),
  configServers: z.array(processSchema),
  replicas: z.array(processSchema),
})
export type ClusterFile = z.infer<typeof clusterFileSchema>
export type ClusterProcess = z.infer<typeof processSchema>

export const CLUSTER_FILE = 'cluster.json'

/** Returns undefined if the file does not exist. Throws if it is invalid. */
export function readClusterFile(dataDir: string): ClusterFile | undefined {
  return readStateFile(join(dataDir, CLUSTER_FILE), clusterFileSchema)
}

export function writeClusterFile(dataDir: string, cluster: ClusterFile): void {
  writeStateFile(join(dataDir, CLUSTER_FILE), cluster)
}
