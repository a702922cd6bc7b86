// Monitors the replica's host: free disk space, free memory and disk latency. The groups of one process share the
// measurements, and the ballast.
import { FREE_DISK_WATERMARK_BYTES, shortageOf, type MemoryRoom } from '@coppice/protocol'
import type { DiskSpace, SpaceHost } from '../store/storage.ts'
import { Ballast } from './ballast.ts'
import { DiskProbe } from './disk-probe.ts'
import { FreeMemory } from './free-memory.ts'
import { FreeSpace } from './free-space.ts'

/** The free disk space has shrunk noticeably once only this part of it is left. */
const SHRUNK_PART = 0.99

/** The latest measurements. */
export interface MachineView {
  readonly diskBytes: number
  /** The free disk space without any that the store has reserved. Default: `diskBytes`. */
  readonly bareDiskBytes?: number
  /** The reason why the disk takes no new data whatever its free space, such as a quota. */
  readonly diskRefusal?: string | undefined
  readonly ballast?: SpaceHost['ballast']
  readonly memory: MemoryRoom | undefined
  /** The duration of a small durable write. Undefined if it is not known yet, or if there is no disk. */
  readonly diskMs: number | undefined
  /** Each of these is called when there is noticeably less space, for a group that rests and reads no measurements. */
  readonly onLessSpace?: Set<() => void>
}

export function spaceOf({ diskBytes, bareDiskBytes = diskBytes, diskRefusal }: MachineView): DiskSpace {
  return { freeBytes: bareDiskBytes, isRefused: diskRefusal !== undefined }
}

export class HostMonitor implements MachineView {
  readonly ballast: Ballast | undefined
  readonly #freeSpace: FreeSpace
  readonly #memory: FreeMemory | undefined
  readonly #probe: DiskProbe
  readonly #onLessSpace = new Set<() => void>()
  /** The most free disk space since the listeners were last called, and whether anything else was short at the last look. */
  #seen = { diskBytes: 0, isShort: false }

  /** `heldBytes` returns the disk space that the store has reserved and will reuse. */
  constructor(dir: string | undefined, heldBytes: (freeBytes: number) => Promise<number>, hasBallast = true) {
    this.ballast = dir === undefined || !hasBallast ? undefined : new Ballast(dir)
    this.#freeSpace = new FreeSpace(dir, (freeBytes) => {
      void this.ballast?.refill(this.diskRefusal === undefined ? freeBytes : 0)
      this.#announceLessSpace()
      return heldBytes(freeBytes)
    })
    this.#memory = dir === undefined ? undefined : new FreeMemory()
    this.#probe = new DiskProbe(dir)
  }

  #announceLessSpace(): void {
    const { bareDiskBytes: diskBytes, diskRefusal, memory } = this
    const isShort = (diskRefusal ?? shortageOf({ freeDiskBytes: Infinity, memory })) !== undefined
    const hasShrunk = diskBytes < SHRUNK_PART * this.#seen.diskBytes || (isShort && !this.#seen.isShort)
    this.#seen = { diskBytes: hasShrunk ? diskBytes : Math.max(diskBytes, this.#seen.diskBytes), isShort }
    // The measurement that is under way ignores errors, so the listeners run outside it.
    if (hasShrunk) for (const listener of this.#onLessSpace) queueMicrotask(listener)
  }

  get diskBytes(): number {
    return this.#freeSpace.diskBytes + this.#ballastCredit
  }

  /** The ballast is a part of the space that must stay free. A full disk reports only what every write can get. */
  get #ballastCredit(): number {
    return this.bareDiskBytes < FREE_DISK_WATERMARK_BYTES / 2 ? 0 : (this.ballast?.bytes ?? 0)
  }

  get bareDiskBytes(): number {
    return this.#freeSpace.bareDiskBytes
  }

  get diskRefusal(): string | undefined {
    return this.#freeSpace.refusal
  }

  get memory(): MemoryRoom | undefined {
    return this.#memory?.latest
  }

  get diskMs(): number | undefined {
    return this.#probe.typicalMs
  }

  /** The view for another store on the same disk, which cannot use the space that this store has reserved. */
  get forOthers(): MachineView {
    const watch = this
    return {
      ballast: this.ballast,
      onLessSpace: this.#onLessSpace,
      get diskBytes() {
        return watch.bareDiskBytes + watch.#ballastCredit
      },
      get bareDiskBytes() {
        return watch.bareDiskBytes
      },
      get diskRefusal() {
        return watch.diskRefusal
      },
      get memory() {
        return watch.memory
      },
      get diskMs() {
        return watch.diskMs
      },
    }
  }

  async start(warn: (message: string) => void): Promise<void> {
    this.#memory?.start()
    await Promise.all([this.#freeSpace.start(), this.#probe.checkQuota()])
    this.#probe.start()
    this.ballast?.start(warn)
  }

  stop(): void {
    this.ballast?.stop()
    this.#memory?.stop()
    this.#freeSpace.stop()
    // Stopping does not wait for a hung disk.
    this.#probe.stop().catch(() => undefined)
  }
}
