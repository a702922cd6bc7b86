// How long this machine's disk takes for a small durable write, tried now and then on a file
// without a name. A member waits for the disks of all others, so one slow disk slows everybody
// down; a spare is asked, too, for it has no writes by which one could tell.
import { open, unlink, type FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { monotonicMs } from '@coppice/runtime'
import { Housekeeping } from '@coppice/runtime/server'

const EVERY_MS = 1_000
/** The middle of so many is told: one slow write says nothing. */
const KEPT = 5
const PIECE = new Uint8Array(512)

export class DiskProbe {
  readonly #dir: string | undefined
  readonly #everyMs: number
  #file: FileHandle | undefined
  #timer: Housekeeping | undefined
  #tookMs: readonly number[] = []
  #stopped = false

  constructor(dir: string | undefined, everyMs = EVERY_MS) {
    this.#dir = dir
    this.#everyMs = everyMs
  }

  /** undefined: not known yet, or there is no disk. */
  get typicalMs(): number | undefined {
    return this.#tookMs.length < KEPT ? undefined : this.#tookMs.toSorted((a, b) => a - b)[Math.floor(KEPT / 2)]
  }

  start(): void {
    if (this.#dir !== undefined) this.#schedule()
  }

  async stop(): Promise<void> {
    this.#stopped = true
    this.#timer?.cancel()
    await this.#file?.close()
  }

  #schedule(): void {
    if (this.#stopped) return
    this.#timer = new Housekeeping(() => {
      // One at a time: a disk that hangs gets no more of them.
      this.#try().then(
        () => this.#schedule(),
        // The store says by itself what is wrong with the disk. Here it is not known until that has
        // passed: while one member does not know, the others cannot be compared with it.
        () => {
          this.#tookMs = []
          this.#schedule()
        },
      )
    }, this.#everyMs)
  }

  async #try(): Promise<void> {
    this.#file ??= await nameless(this.#dir!)
    // It was stopped while there was no file to close.
    if (this.#stopped) return this.#file.close()
    const from = monotonicMs()
    await this.#file.write(PIECE, 0, PIECE.length, 0)
    await this.#file.datasync()
    this.#tookMs = [...this.#tookMs, monotonicMs() - from].slice(-KEPT)
  }
}

/** Nothing of it is left in the directory, whatever becomes of this process. */
async function nameless(dir: string): Promise<FileHandle> {
  const path = join(dir, `.probe-${process.pid}`)
  const file = await open(path, 'w')
  await unlink(path)
  return file
}
