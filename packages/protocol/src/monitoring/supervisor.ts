// The facts and the actions that a server's supervisor offers to the server's monitor.
import type { Millis, NodeId } from '../cluster/ids.ts'

/** The command that started the servers, and that is needed to start them again. */
export type StartedBy = 'dev' | 'run' | 'server'

/** A fault or handover that the dashboard of a development cluster can request. */
export interface DashboardAction {
  readonly what: 'kill' | 'pause' | 'resume' | 'handover'
  readonly id: NodeId
}

/** The state of a replica's scheduled backups. Times are in ms since 1970. */
export interface BackupStatus {
  readonly everyMs: Millis
  /** True if the files go to S3 without age keys and without a request for server-side encryption. */
  readonly isPlaintextInS3?: boolean | undefined
  /** When the schedule started. */
  readonly sinceMs: Millis
  readonly lastSuccessAtMs?: Millis | undefined
  readonly lastFailureAtMs?: Millis | undefined
  readonly lastError?: string | undefined
  /** Whether the most recent attempt failed. */
  readonly failing: boolean
  /** The number of failed attempts since the process started. */
  readonly failures: number
  /** Present if the backup location holds backups of clusters from which this cluster was not rebuilt. */
  readonly foreign?: { readonly location: string; readonly clusters: readonly string[] } | undefined
}

/** The supervisor that started this server. */
export interface ServerSupervisor {
  readonly by: StartedBy
  /** The id of the config server that runs on the same host, if the supervisor runs both. */
  readonly configServer?: NodeId | undefined
  /**
   * Performs an action that was requested on the dashboard. Resolves with a description of what was done, or rejects
   * with the reason for the failure. Present only in development clusters.
   */
  readonly carryOut?: ((action: DashboardAction) => Promise<string>) | undefined
  /** The time of the newest scheduled backup of this server, in ms since 1970. */
  readonly backupAtMs?: (() => Millis | undefined) | undefined
  /** The state of the server's scheduled backups; undefined when none are scheduled. */
  readonly backups?: (() => BackupStatus | undefined) | undefined
}
