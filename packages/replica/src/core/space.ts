// Whether there is room for what is written (PROTOCOL 5 R4): on this server's disk, in its memory,
// and at the other members, of whom the config leader tells. Without it only what needs none is
// taken; a part of each disk is kept for that, and for the snapshot that lets the log be cut.
import { FREE_DISK_WATERMARK_BYTES, roomOf, shortageOf, type MemoryRoom, type Room } from '@coppice/protocol'
import type { Log } from './log/log.js'
import { RoomForecast } from './room-forecast.js'
import type { MachineSize } from './state/state-machine.js'

/**
 * Memory that the machine would use again counts only together with free memory of the system: so
 * many times as much at the most. Another process may take that away.
 */
const MAX_SPARE = 4
/** A snapshot is written while so much is left beside it: a store that meets the end of its disk ends. */
const MIN_BESIDE_SNAPSHOT = FREE_DISK_WATERMARK_BYTES / 8
/** Of the log's usual length, where nothing is left. */
const SHORTEST_LOG = 1 / 8

export class Space implements Room {
  /** What is left on the disk beside the next snapshot. */
  freeDiskBytes = Number.MAX_SAFE_INTEGER
  memory: MemoryRoom | undefined
  readonly forecast = new RoomForecast()
  /** Why the group takes nothing that needs room, as the config leader said last; undefined: it does. */
  ofGroup: string | undefined

  /** What the host found. `size`: of the machine, if it knows. */
  look(freeDiskBytes: number, memory: MemoryRoom | undefined, log: Log, size: MachineSize | undefined): void {
    const snapshotBytes = size?.bytes ?? log.snapshotBytes + log.bytesSinceSnapshot
    this.freeDiskBytes = Math.max(0, Math.floor(freeDiskBytes - snapshotBytes))
    if (memory === undefined) this.memory = undefined
    else {
      const { freeBytes, limitBytes } = memory
      const mostBytes = Math.min(freeBytes + (size?.spareBytes ?? 0), freeBytes * MAX_SPARE)
      this.memory = { freeBytes: Math.floor(mostBytes), limitBytes }
    }
  }

  /** Whether the next snapshot, or the rest of one that is being written, fits on the disk. */
  get fitsSnapshot(): boolean {
    return this.freeDiskBytes >= MIN_BESIDE_SNAPSHOT
  }

  /** What this server is short of, in words that follow its name; undefined: it has room. */
  get shortage(): string | undefined {
    return shortageOf(this)
  }

  /**
   * The part of its usual length that the log may have: with less than twice the watermark a snapshot
   * comes sooner, and less is kept behind it.
   */
  get logPart(): number {
    const room = roomOf({ freeDiskBytes: this.freeDiskBytes })
    return Math.min(Math.max(room - 1, SHORTEST_LOG), 1)
  }
}
