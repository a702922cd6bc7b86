// The input through which a core learns about its host: clocks, processor, disk and memory.
import type { MemoryRoom, Millis } from '@coppice/protocol'

/**
 * The health of the process, sent every 100 ms and immediately after a stall or a clock jump. `doubtMs` is the amount
 * by which the real elapsed time may exceed what the process's clock shows, for example because the host was
 * suspended. `sleptMs` is the delay of the event loop, or 0.
 */
export interface HostHealth {
  readonly kind: 'health'
  readonly wallMs: Millis
  /** The core's clock just before the wall clock was read. Default: the time of this step. */
  readonly wallAfter?: Millis
  /** The amount by which the real elapsed time may exceed what the process's clock shows, in ms. Default: 0. */
  readonly doubtMs?: Millis
  readonly sleptMs: Millis
  /** The delay of this check's timer, or the process's wait for a processor if greater. Default: `sleptMs`. */
  readonly lateMs?: Millis
  /** The fraction of one processor that the process has lately used. Default: 0. */
  readonly cpuUsage?: number
  /** The processor time that the process has used since it started. */
  readonly cpuMs?: Millis
  /**
   * The free disk space in bytes. Space that the store occupies beyond the log, its newest snapshot and the changes
   * for watchers counts as free.
   */
  readonly freeDiskBytes: number
  /** The free disk space without any of the store's. Default: `freeDiskBytes`. */
  readonly bareDiskBytes?: number | undefined
  /** The reason why the disk takes no new data whatever its free space. The disk then counts as full. */
  readonly diskRefusal?: string | undefined
  /** The size of the ballast, which a snapshot that frees space may use. Default: 0. */
  readonly ballastBytes?: number | undefined
  /** The free memory and the memory limit, or undefined if they are unknown. */
  readonly memory?: MemoryRoom | undefined
  /** The duration of a small durable write, or undefined if unknown. */
  readonly diskMs?: Millis | undefined
  /** Whether clients have lately had to wait for their connections or logins. */
  readonly hasBacklog?: boolean
  /** Whether that backlog is a reconnection storm. */
  readonly hasStorm?: boolean
  /** Whether clients hold etcd leases through this process. */
  readonly hasLeases?: boolean
}
