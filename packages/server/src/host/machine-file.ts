// DATA/machine.json describes the servers of a host, as `init` or `join` set them up. Each server has the directory
// DATA/ID, which contains its certificate.
import { join } from 'node:path'
import { MAX_ZONE_CHARS, nodeIdSchema } from '@coppice/protocol'
import * as z from 'zod'
import { readStateFile, writeStateFile } from '../base/state-file.js'

export const serverSchema = z.strictObject({ id: nodeIdSchema, address: z.string() })
const machineSchema = z.strictObject({
  format: z.literal(1),
  /**
   * The host's config server. It runs only while it is one of the cluster's voters, and is idle
   * otherwise.
   */
  configServer: serverSchema,
  replica: serverSchema,
  /** The replica's zone. */
  zone: z.string().min(1).max(MAX_ZONE_CHARS).optional(),
  /** The largest possible error of this host's clock, in ms. */
  clockErrorMs: z.number().positive().optional(),
  /** Absolute paths for the replica's options --machine and --machines. */
  machine: z.string().min(1).optional(),
  machines: z.string().min(1).optional(),
  /** Present if clients may use TLS 1.2. */
  tlsMinVersion: z.literal('1.2').optional(),
  /** Present if the host has joined as a standby, or has been demoted. It takes no vote. */
  standby: z.literal(true).optional(),
  /** The config servers that this host knows. */
  configServers: z.array(serverSchema).min(1),
  /**
   * Whether the first group has been complete at any time since this host joined. While this is false, the host looks
   * at the cluster often, and adds members if the cluster has no size.
   */
  settled: z.boolean(),
})
/** The servers and settings of a host. */
export type Machine = z.infer<typeof machineSchema>
/** The id and address of a server. */
export type MachineServer = z.infer<typeof serverSchema>

export const MACHINE_FILE = 'machine.json'
/** The stored settings for which machine.json has no field. */
export const HOST_SETTINGS_FILE = 'settings.json'

/** Returns undefined if this is not the directory of a host. Throws if the file is invalid. */
export function readMachine(dataDir: string): Machine | undefined {
  return readStateFile(join(dataDir, MACHINE_FILE), machineSchema)
}

export function writeMachine(dataDir: string, machine: Machine): void {
  writeStateFile(join(dataDir, MACHINE_FILE), machine)
}

/** The directories of this host's servers. Each has a certificate with which an operator can authenticate. */
export function serverDirs(dataDir: string, { configServer, replica }: Machine): string[] {
  return [configServer, replica].map(({ id }) => join(dataDir, id))
}
