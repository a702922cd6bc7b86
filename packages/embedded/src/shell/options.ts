// The options of an embedded cluster. They are validated once, and an error names the field.
import { AsyncResource } from 'node:async_hooks'
import {
  CoppiceError,
  DEFAULT_ELECTION,
  DEFAULT_GROUP,
  DEFAULT_PARAMS,
  isName,
  MAX_MEMBERS,
  paramsProblem,
  type ElectionParams,
  type GroupName,
  type NodeId,
  type Params,
} from '@coppice/protocol'
import type { LogFields } from '@coppice/runtime/server'
import type { MakeMachine } from '@coppice/replica/server'
import * as z from 'zod'

/** The options of `startEmbedded`. All are optional. */
export interface EmbeddedOptions {
  /** Members of the group, named r1, r2, …. Default 3. */
  readonly replicas?: number | undefined
  /** Spare replicas, numbered after the members. Default 0. */
  readonly spares?: number | undefined
  /** Config servers, named c1, c2, …: 1, 3 or 5. Default 1. */
  readonly configServers?: number | undefined
  /**
   * Where the servers keep their data. With 'memory' (default), the data is discarded when the cluster closes. Any
   * other value is a directory, in which the servers use the production stores. A cluster that is started later on the
   * same directory continues with that data.
   */
  readonly storage?: string | undefined
  /** The timing of the group. These fields override those of EMBEDDED_PARAMS. */
  readonly params?: Partial<Params> | undefined
  /**
   * The timing of the config servers' election. These fields override those of EMBEDDED_ELECTION if there is one config
   * server, and those of EMBEDDED_ELECTION_OF_SEVERAL otherwise.
   */
  readonly election?: Partial<ElectionParams> | undefined
  /**
   * Your own state machine: one from `defineMachine`, or a function that creates an empty low-level machine whenever a
   * replica starts, such as `() => new MyMachine()`. Call the latter through `cluster.clerk()`. Default: the key-value
   * store.
   */
  readonly machine?: MakeMachine | undefined
  /**
   * Additional groups by name, each with its state machine. Each group has as many members as the first group; for
   * example, the members of `bank` are bank-1, bank-2, …. Connect a client with `{ group: 'bank' }`. `status()`,
   * `reconfigure` and `handover` are for the first group.
   */
  readonly groups?: Readonly<Record<string, MakeMachine>> | undefined
  /** If true, other processes can reach the cluster over TCP at `cluster.url`, on 127.0.0.1. Default false. */
  readonly listen?: boolean | undefined
  /** Receives the events and lines that the servers log. Default: they are discarded. */
  readonly onLog?: ((line: EmbeddedLogLine) => void) | undefined
  /** @internal The highest wire protocol version of a server, called at each of its starts. Default: the newest. */
  readonly speaks?: ((id: NodeId) => number) | undefined
}

/** An event or a line that a server of an embedded cluster has logged. */
export interface EmbeddedLogLine {
  readonly server: NodeId
  readonly level: 'event' | 'debug' | 'warn' | 'error'
  /** The name of the event, or the text of the line. */
  readonly text: string
  readonly fields: LogFields
}

/** Shorter timeouts than in production, so that a failover in a test is quick. */
export const EMBEDDED_PARAMS: Params = { ...DEFAULT_PARAMS, leaseMs: 150, renewMs: 50, failMs: 200, sealWaitMs: 20 }
/** The election timing for a single config server, which needs no other votes. */
export const EMBEDDED_ELECTION: ElectionParams = {
  ...DEFAULT_ELECTION,
  heartbeatMs: 20,
  stepDownMs: 400,
  timeoutMs: 60,
}
/**
 * The election timing for several config servers. The timeout is longer, because a stall of this process stalls all
 * config servers at once and must not cause a leader change.
 */
export const EMBEDDED_ELECTION_OF_SEVERAL: ElectionParams = { ...EMBEDDED_ELECTION, heartbeatMs: 30, timeoutMs: 400 }

/** The state machine and the replicas of one group. */
export interface Group {
  readonly name: GroupName
  readonly replicas: readonly NodeId[]
  /** The factory of the group's state machine; undefined for the key-value store. */
  readonly machine: MakeMachine | undefined
}

export interface Settings {
  readonly groups: readonly Group[]
  readonly wanted: number
  readonly configServers: readonly NodeId[]
  readonly storage: string
  readonly params: Params
  readonly election: ElectionParams
  readonly listen: boolean
  readonly onLog: ((line: EmbeddedLogLine) => void) | undefined
  readonly speaks: ((id: NodeId) => number) | undefined
}

const MAX_SPARES = 15
/** The maximum length of a group's name. The limit leaves space for the suffix in the members' ids, such as bank-1. */
const MAX_GROUP_CHARS = 60
const count = (least: number, most: number): z.ZodOptional<z.ZodNumber> =>
  z.number().int().min(least).max(most).optional()

const schema = z.strictObject({
  replicas: count(1, MAX_MEMBERS),
  spares: count(0, MAX_SPARES),
  configServers: z.union([z.literal(1), z.literal(3), z.literal(5)]).optional(),
  storage: z.string().min(1).optional(),
  params: z.record(z.string(), z.unknown()).optional(),
  election: z.record(z.string(), z.unknown()).optional(),
  machine: z.function().optional(),
  groups: z
    .record(
      z
        .string()
        .max(MAX_GROUP_CHARS)
        .refine((name) => isName(name) && name !== DEFAULT_GROUP, 'not a valid name for an additional group'),
      z.function(),
    )
    .optional(),
  listen: z.boolean().optional(),
  onLog: z.function().optional(),
  speaks: z.function().optional(),
})

/** Throws INVALID_ARGUMENT naming each wrong field. */
export function settingsOf(options: EmbeddedOptions): Settings {
  const parsed = schema.safeParse(options)
  if (!parsed.success) throw wrong(z.prettifyError(parsed.error), parsed.error)
  const { replicas = 3, spares = 0, configServers = 1, storage = 'memory', listen = false, onLog } = options
  const { machine, groups = {} } = options
  const params = { ...EMBEDDED_PARAMS, ...options.params }
  const problem = paramsProblem(params)
  if (problem !== undefined) throw wrong(`params: ${problem}`, undefined)
  return {
    groups: [
      { name: DEFAULT_GROUP, replicas: names('r', replicas + spares), machine },
      ...Object.entries(groups).map(([name, own]) => ({ name, replicas: names(`${name}-`, replicas), machine: own })),
    ],
    wanted: replicas,
    configServers: names('c', configServers),
    storage,
    params,
    election: { ...(configServers === 1 ? EMBEDDED_ELECTION : EMBEDDED_ELECTION_OF_SEVERAL), ...options.election },
    listen,
    onLog: onLog && AsyncResource.bind(onLog),
    speaks: options.speaks,
  }
}

function names(before: string, many: number): NodeId[] {
  return Array.from({ length: many }, (_, i) => `${before}${i + 1}`)
}

function wrong(message: string, cause: unknown): CoppiceError {
  return new CoppiceError(`startEmbedded: ${message}`, { code: 'INVALID_ARGUMENT', outcome: 'not-applied', cause })
}
