// Measures the free space on the data directory's disk. The disk is queried in the background, because a hung disk
// must not block the event loop.
import { statfs } from 'node:fs/promises'
import { inodeShortageOf } from '@coppice/protocol'
import { Housekeeping } from '@coppice/runtime/server'
import { refusalBelow } from './space-refusals.ts'

const EVERY_MS = 1_000

export class FreeSpace {
  /** The latest measurements. */
  diskBytes = Number.MAX_SAFE_INTEGER
  /** The free disk space, excluding the space that the store has reserved. */
  bareDiskBytes = Number.MAX_SAFE_INTEGER
  readonly #dir: string | undefined
  readonly #heldBytes: (freeBytes: number) => Promise<number>
  #timer: Housekeeping | undefined
  #inodeShortage: string | undefined

  /** `heldBytes` returns the disk space that the store has reserved and will reuse. */
  constructor(dir: string | undefined, heldBytes: (freeBytes: number) => Promise<number> = async () => 0) {
    this.#dir = dir
    this.#heldBytes = heldBytes
  }

  /** The reason why the disk takes no new data whatever its free space, as a phrase that follows the server's name. */
  get refusal(): string | undefined {
    return this.#dir === undefined ? undefined : (this.#inodeShortage ?? refusalBelow(this.#dir))
  }

  async start(): Promise<void> {
    if (this.#dir === undefined) return
    await this.#ask()
    this.#schedule()
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  #schedule(): void {
    this.#timer = new Housekeeping(() => {
      // Only one query runs at a time. The next is scheduled when this one has finished.
      void this.#ask().then(() => {
        if (this.#timer !== undefined) this.#schedule()
      })
    }, EVERY_MS)
  }

  async #ask(): Promise<void> {
    try {
      const { bavail, frsize, files, ffree } = await statfs(this.#dir!)
      this.#inodeShortage = inodeShortageOf({ files, ffree })
      // Blocks are counted in `frsize`. `bsize` is the preferred I/O size, which may be larger.
      this.bareDiskBytes = bavail * frsize
      this.diskBytes = this.bareDiskBytes + (await this.#heldBytes(this.bareDiskBytes))
    } catch {
      // Ignore the error and keep the last measurement, because the store reports disk failures.
    }
  }
}
