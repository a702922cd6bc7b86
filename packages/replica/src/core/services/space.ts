// Tracks free space (PROTOCOL 5 R4) on this server's disk, in its memory, and at the other members as reported by the
// config leader. When space is short, the primary admits only operations that need no additional space, such as
// deletes.
import { memoryWatermark, roomOf, shortageOf } from '@coppice/protocol'
import type { MemoryRoom, Room } from '@coppice/protocol'
import type { Log } from '../storage/log/log.ts'
import { SpaceForecast } from './space-forecast.ts'
import type { MachineSize } from '../state/state-machine.ts'
import { SPACE } from '../tuning.ts'

/**
 * Returns by how many bytes the history may grow until the next measurement. It stops growing well before writes are
 * rejected, because a delete moves its value there, and must never need memory.
 */
export function historyGrowthOf(memory: MemoryRoom): number {
  return Math.max(0, memory.freeBytes - 1.5 * memoryWatermark(memory)) / 4
}

export class Space implements Room {
  /** The free disk space that would remain beside a second copy of the state, such as one from another member. */
  freeDiskBytes = Number.MAX_SAFE_INTEGER
  /** The free disk space that is set aside for that copy. Undefined if the state machine reports no size. */
  copyBytes: number | undefined
  /** The free disk space that would remain after the next snapshot, which does not copy the value files. May be negative. */
  #besideSnapshot = Number.MAX_SAFE_INTEGER
  /** The reason why the disk takes no new data whatever its free space. */
  diskRefusal: string | undefined
  /** The space that only the writes that free space may use (V4). */
  ballastBytes = 0
  memory: MemoryRoom | undefined
  /** The result of `historyGrowthOf`, or Infinity if the free memory is unknown. */
  historyGrowthBytes = Infinity
  readonly forecast = new SpaceForecast()
  /**
   * The reason why the group rejects operations that need space, as last reported by the config leader. Undefined if it
   * accepts them.
   */
  ofGroup: string | undefined
  /** The host's latest measurement of free memory, and the memory that the state had when it arrived. */
  #measured = { freeBytes: -1, stateBytes: 0 }

  /**
   * Takes the host's measurements. `size` is the state's size in memory, if the state machine reports it, and a copy of
   * the state needs `valueBytes` more.
   */
  look(
    freeDiskBytes: number,
    memory: MemoryRoom | undefined,
    log: Log,
    size: MachineSize | undefined,
    valueBytes = 0,
  ): void {
    const snapshotBytes = size?.bytes ?? log.snapshotBytes + log.bytesSinceSnapshot
    const usableBytes = this.diskRefusal === undefined ? freeDiskBytes : 0
    this.#besideSnapshot = Math.floor(usableBytes - snapshotBytes)
    this.freeDiskBytes = Math.max(0, this.#besideSnapshot - valueBytes)
    this.copyBytes = size && Math.floor(Math.min(usableBytes, size.bytes + valueBytes))
    if (memory === undefined) this.memory = undefined
    else {
      const { limitBytes } = memory
      const stateBytes = size === undefined ? 0 : size.bytes + size.spareBytes
      if (memory.freeBytes !== this.#measured.freeBytes) this.#measured = { freeBytes: memory.freeBytes, stateBytes }
      // A measurement may be a second old, in which time writes can use up more than the watermark.
      const freeBytes = Math.max(0, memory.freeBytes - Math.max(0, stateBytes - this.#measured.stateBytes))
      this.historyGrowthBytes = historyGrowthOf({ freeBytes, limitBytes })
      const mostBytes = Math.min(freeBytes + (size?.spareBytes ?? 0), freeBytes * SPACE.maxSpare)
      this.memory = { freeBytes: Math.floor(mostBytes), limitBytes }
    }
  }

  /** Whether the next snapshot fits on the disk. One that frees space may use the ballast, and fill the disk. */
  fitsSnapshot(freesSpace: boolean): boolean {
    return (
      this.#besideSnapshot >= (freesSpace ? SPACE.snapshotHeaderBytes - this.ballastBytes : SPACE.minBesideSnapshot)
    )
  }

  /**
   * Describes this server's shortage of space as a phrase to append to the server's name. Undefined if the server has
   * enough space.
   */
  get shortage(): string | undefined {
    return this.diskRefusal ?? shortageOf(this)
  }

  /** Whether operations that need space are rejected. */
  get isFull(): boolean {
    return this.ofGroup !== undefined || this.shortage !== undefined
  }

  /**
   * The length that the log may have now, as a fraction of its usual length. When the free space is below twice the
   * watermark, snapshots are taken sooner and less log is retained.
   */
  get logPart(): number {
    const remaining = roomOf({ freeDiskBytes: this.freeDiskBytes })
    return Math.min(Math.max(remaining - 1, SPACE.shortestLog), 1)
  }
}
