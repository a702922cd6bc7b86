// Monitors the replica's host: free disk space, free memory and disk latency. The groups of one process share the
// measurements.
import type { MemoryRoom } from '@coppice/protocol'
import type { DiskSpace } from '../store/storage.js'
import { DiskProbe } from './disk-probe.js'
import { FreeMemory } from './free-memory.js'
import { FreeSpace } from './free-space.js'

/** @internal The latest measurements. */
export interface MachineView {
  readonly diskBytes: number
  /** The free disk space without any that the store has reserved. Default: `diskBytes`. */
  readonly bareDiskBytes?: number
  /** The reason why the disk takes no new data whatever its free space, such as a quota. */
  readonly diskRefusal?: string | undefined
  readonly memory: MemoryRoom | undefined
  /** The duration of a small durable write. Undefined if it is not known yet, or if there is no disk. */
  readonly diskMs: number | undefined
}

export function spaceOf({ diskBytes, bareDiskBytes = diskBytes, diskRefusal }: MachineView): DiskSpace {
  return { freeBytes: bareDiskBytes, isRefused: diskRefusal !== undefined }
}

export class HostMonitor implements MachineView {
  readonly #freeSpace: FreeSpace
  readonly #memory: FreeMemory | undefined
  readonly #probe: DiskProbe

  /** `heldBytes` returns the disk space that the store has reserved and will reuse. */
  constructor(dir: string | undefined, heldBytes: (freeBytes: number) => Promise<number>) {
    this.#freeSpace = new FreeSpace(dir, heldBytes)
    this.#memory = dir === undefined ? undefined : new FreeMemory()
    this.#probe = new DiskProbe(dir)
  }

  get diskBytes(): number {
    return this.#freeSpace.diskBytes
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
      get diskBytes() {
        return watch.#freeSpace.bareDiskBytes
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

  async start(): Promise<void> {
    this.#memory?.start()
    await Promise.all([this.#freeSpace.start(), this.#probe.checkQuota()])
    this.#probe.start()
  }

  stop(): void {
    this.#memory?.stop()
    this.#freeSpace.stop()
    // Stopping does not wait for a hung disk.
    this.#probe.stop().catch(() => undefined)
  }
}
