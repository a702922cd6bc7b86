// How much room there is for what is written: on the data directory's disk, and in memory. The disk
// is asked in the background, because one that hangs must not stop the event loop.
import { execFile } from 'node:child_process'
import { statfs } from 'node:fs/promises'
import type { MemoryRoom } from '@coppice/protocol'
import { freeMemory, Housekeeping } from '@coppice/runtime/server'

const EVERY_MS = 1_000
/**
 * A file system that names this block size counts in it too; larger ones may be what it likes to be
 * read in.
 */
const USUAL_BLOCK_BYTES = 4_096

export class FreeRoom {
  /** The newest answers. */
  diskBytes = Number.MAX_SAFE_INTEGER
  /** Without what the store holds. */
  bareDiskBytes = Number.MAX_SAFE_INTEGER
  memory: MemoryRoom | undefined
  readonly #dir: string | undefined
  readonly #heldBytes: () => Promise<number>
  #timer: Housekeeping | undefined
  /** What the disk counts in; undefined: not asked yet. */
  #unit: number | undefined

  /** `heldBytes`: what the store has on the disk, and will use again. */
  constructor(dir: string | undefined, heldBytes = async (): Promise<number> => 0) {
    this.#dir = dir
    this.#heldBytes = heldBytes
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
      // One question at a time: the next one is asked when this one is answered.
      void this.#ask().then(() => {
        if (this.#timer !== undefined) this.#schedule()
      })
    }, EVERY_MS)
  }

  async #ask(): Promise<void> {
    this.memory = freeMemory()
    try {
      const { bavail, blocks, bsize } = await statfs(this.#dir!)
      this.#unit ??= await unitOf(this.#dir!, blocks, bsize)
      this.bareDiskBytes = bavail * this.#unit
      this.diskBytes = this.bareDiskBytes + (await this.#heldBytes())
    } catch {
      // The store itself will say what is wrong with the disk; here the last answer stands.
    }
  }
}

/** Bytes of what `blocks` counts. Node does not tell (it is `f_frsize`), but "df" does. */
async function unitOf(dir: string, blocks: number, bsize: number): Promise<number> {
  if (bsize <= USUAL_BLOCK_BYTES || process.platform === 'win32') return bsize
  const kilobytes = await new Promise<number>((resolve) => {
    execFile('df', ['-Pk', dir], (_, text) => resolve(Number(/\s(\d+)\s+\d+\s+-?\d+\s+\d+%/.exec(text)?.[1])))
  })
  const exact = (kilobytes * 1024) / blocks
  // Without an answer it is as the system says.
  return exact > 0 && exact < Infinity ? 2 ** Math.round(Math.log2(exact)) : bsize
}
