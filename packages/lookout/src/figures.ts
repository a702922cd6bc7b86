// The figures of one server at one moment: plain numbers. What only grows has been counted since its
// process began.
import {
  DURATION_BOUNDS_MS,
  type ClusterId,
  type ConfigFigures,
  type CountedDurations,
  type EpochFigures,
  type GroupName,
  type Millis,
  type NodeId,
  type ReplicaFigures,
} from '@coppice/protocol'
import { wallMs } from '@coppice/runtime'
import type { ServerRole } from '@coppice/runtime/server'
import type { ServerToLookAt } from './server-to-look-at.js'

/** What a server says of itself in figures; a config server has `config`, a replica `replica`. */
export interface OwnFigures {
  /** How late its event loop was. */
  readonly loopDelays: CountedDurations
  readonly config?: ConfigFigures
  readonly replica?: ReplicaFigures
}

/** From when until when a certificate counts, ms since 1970. */
export interface Certificate {
  readonly notBeforeMs: Millis
  readonly notAfterMs: Millis
}

/** Of the process in which it runs, whoever else runs there. */
export interface ProcessFigures {
  readonly upMs: Millis
  readonly cpuMs: Millis
  /** All memory that it has of the machine, and the part that JavaScript uses. */
  readonly memoryBytes: number
  readonly heapBytes: number
}

/** The state of a replica's scheduled backups. Times are in ms since 1970. */
export interface BackupStatus {
  readonly everyMs: Millis
  /** When the schedule started. */
  readonly sinceMs: Millis
  readonly lastSuccessAtMs?: Millis | undefined
  readonly lastFailureAtMs?: Millis | undefined
  readonly lastError?: string | undefined
  /** Whether the most recent attempt failed. */
  readonly failing: boolean
  /** The number of failed attempts since the process started. */
  readonly failures: number
}

/** A server in figures. */
export interface Figures extends OwnFigures {
  readonly id: NodeId
  readonly role: ServerRole
  /** Name of its cluster; '' until it knows it. */
  readonly cluster: ClusterId
  /** Of a replica. */
  readonly group?: GroupName
  /** When, by the server's clock, ms since 1970. */
  readonly atMs: Millis
  /** Upper ends of the buckets of all durations, ms; the last bucket has none. */
  readonly boundsMs: readonly Millis[]
  readonly process: ProcessFigures
  /** Of a config server: what became of epochs while it led. */
  readonly epochs?: EpochFigures
  /** The certificate that it shows, where there are some. */
  readonly certificate?: Certificate
  /** When the newest backup was taken that this server knows of, ms since 1970. */
  readonly backupAtMs?: Millis
  /** Present when backups are scheduled. */
  readonly backups?: BackupStatus
}

export function figuresOf(server: ServerToLookAt, epochs: EpochFigures, backupAtMs: Millis | undefined): Figures {
  const { id, role } = server
  const { rss, heapUsed } = process.memoryUsage()
  const { user, system } = process.cpuUsage()
  const certificate = server.certificate()
  const backups = server.keeper?.backups?.()
  return {
    id,
    role,
    cluster: server.clusterId(),
    ...(role === 'replica' ? { group: server.group } : {}),
    atMs: wallMs(),
    boundsMs: DURATION_BOUNDS_MS,
    process: {
      upMs: Math.round(process.uptime() * 1_000),
      cpuMs: Math.round((user + system) / 1_000),
      memoryBytes: rss,
      heapBytes: heapUsed,
    },
    ...server.figures(),
    ...(role === 'config' ? { epochs } : {}),
    ...(certificate === undefined ? {} : { certificate }),
    ...(backupAtMs === undefined ? {} : { backupAtMs }),
    ...(backups === undefined ? {} : { backups }),
  }
}
