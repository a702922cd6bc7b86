// The description of a host's servers, which DATA/machine.json holds.
import { MAX_ZONE_CHARS, nodeIdSchema } from '@coppice/protocol'
import * as z from 'zod'

export const serverSchema = z.strictObject({ id: nodeIdSchema, address: z.string() })
export const machineSchema = z.strictObject({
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
