// Measures the free space on the data directory's disk. The disk is queried in the background, because a hung disk
// must not block the event loop.
import { execFile } from 'node:child_process'
import { statfs } from 'node:fs/promises'
import { inodeShortageOf } from '@coppice/protocol'
import { Housekeeping } from '@coppice/runtime/server'
import { refusalBelow } from './space-refusals.ts'

const EVERY_MS = 1_000
/**
 * A file system that reports this block size also counts its blocks in this unit. A larger reported value may be only
 * the preferred I/O size.
 */
const USUAL_BLOCK_BYTES = 4_096

export class FreeSpace {
  /** The latest measurements. */
  diskBytes = Number.MAX_SAFE_INTEGER
  /** The free disk space, excluding the space that the store has reserved. */
  bareDiskBytes = Number.MAX_SAFE_INTEGER
  readonly #dir: string | undefined
  readonly #heldBytes: (freeBytes: number) => Promise<number>
  #timer: Housekeeping | undefined
  /** The unit of the file system's block counts, or undefined until it has been determined. */
  #unit: number | undefined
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
      const { bavail, blocks, bsize, files, ffree } = await statfs(this.#dir!)
      this.#inodeShortage = inodeShortageOf({ files, ffree })
      this.#unit ??= await unitOf(this.#dir!, blocks, bsize)
      this.bareDiskBytes = bavail * this.#unit
      this.diskBytes = this.bareDiskBytes + (await this.#heldBytes(this.bareDiskBytes))
    } catch {
      // Ignore the error and keep the last measurement, because the store reports disk failures.
    }
  }
}

/**
 * Returns the size in bytes of the unit in which `statfs` counts blocks. Node does not expose this value (`f_frsize`),
 * so it is derived from the output of "df".
 */
async function unitOf(dir: string, blocks: number, bsize: number): Promise<number> {
  if (bsize <= USUAL_BLOCK_BYTES || process.platform === 'win32') return bsize
  const kilobytes = await new Promise<number>((resolve) => {
    execFile('df', ['-Pk', dir], (_, text) => resolve(Number(/\s(\d+)\s+\d+\s+-?\d+\s+\d+%/.exec(text)?.[1])))
  })
  const exact = (kilobytes * 1024) / blocks
  // Without a usable result, the reported block size is used.
  return exact > 0 && exact < Infinity ? 2 ** Math.round(Math.log2(exact)) : bsize
}
