// DATA/machine.json: what a machine of a cluster runs, as `init` or `join` set it up. Each of its
// servers has the directory DATA/ID, with its certificate in it.
import { join } from 'node:path'
import { MAX_ZONE_CHARS, nodeIdSchema } from '@coppice/protocol'
import { z } from 'zod'
import { readStateFile, writeStateFile } from '../base/state-file.js'

const serverSchema = z.strictObject({ id: nodeIdSchema, address: z.string() })
const machineSchema = z.strictObject({
  format: z.literal(1),
  /** Runs while it is one of the cluster's three; otherwise it is kept in reserve. */
  configServer: serverSchema,
  replica: serverSchema,
  /** Where the replica stands. */
  zone: z.string().min(1).max(MAX_ZONE_CHARS).optional(),
  /** How wrong this machine's clock can be, ms. */
  clockErrorMs: z.number().positive().optional(),
  /** Absolute paths for the replica's options --machine and --machines. */
  machine: z.string().min(1).optional(),
  machines: z.string().min(1).optional(),
  /** The config servers, as far as this machine knows. */
  configServers: z.array(serverSchema).min(1),
  /**
   * Whether the group has had three members since this machine came. Until then it makes the group
   * grow; later an operator decides.
   */
  settled: z.boolean(),
})
/** What a machine runs. */
export type Machine = z.infer<typeof machineSchema>
/** One of its servers, or of the cluster's. */
export type MachineServer = z.infer<typeof serverSchema>

export const MACHINE_FILE = 'machine.json'

/** undefined: this directory is of no machine. Throws when it cannot be understood. */
export function readMachine(dataDir: string): Machine | undefined {
  return readStateFile(join(dataDir, MACHINE_FILE), machineSchema)
}

export function writeMachine(dataDir: string, machine: Machine): void {
  writeStateFile(join(dataDir, MACHINE_FILE), machine)
}

/** Directories of this machine's servers: each has a certificate with which an operator may act. */
export function serverDirs(dataDir: string, { configServer, replica }: Machine): string[] {
  return [configServer, replica].map(({ id }) => join(dataDir, id))
}
