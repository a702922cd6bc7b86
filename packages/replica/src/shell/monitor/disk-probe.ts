// Measures how long this host's disk takes for a small durable write, by periodically writing to an unlinked file. A
// client's write waits for the disks of all members, so one slow disk slows the whole group. A separate probe also
// works on spares, which have no log writes to measure. It also detects an exhausted quota, which `statfs` does not show.
import { open, unlink, type FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { monotonicMs } from '@coppice/runtime'
import { Housekeeping, noSpaceCodeOf } from '@coppice/runtime/server'
import { noteRefusal } from './space-refusals.ts'

const EVERY_MS = 1_000
/** The median of this many samples is reported, because one slow write proves nothing. */
const KEPT = 5
const PIECE = new Uint8Array(512)
const BLOCK = new Uint8Array(4096)

export class DiskProbe {
  readonly #dir: string | undefined
  readonly #everyMs: number
  #file: FileHandle | undefined
  /** A second file, because a change of size would slow the measured write. */
  #growing: FileHandle | undefined
  #timer: Housekeeping | undefined
  #tookMs: readonly number[] = []
  #stopped = false

  constructor(dir: string | undefined, everyMs = EVERY_MS) {
    this.#dir = dir
    this.#everyMs = everyMs
  }

  /**
   * The median duration of the recent probe writes, in ms. Undefined if it is not known yet, or if there is no disk.
   */
  get typicalMs(): number | undefined {
    return this.#tookMs.length < KEPT ? undefined : this.#tookMs.toSorted((a, b) => a - b)[Math.floor(KEPT / 2)]
  }

  start(): void {
    if (this.#dir !== undefined) this.#schedule()
  }

  async stop(): Promise<void> {
    this.#stopped = true
    this.#timer?.cancel()
    await Promise.all([this.#file?.close(), this.#growing?.close()])
  }

  /** Allocates a block and frees it. At a quota, the replica then refuses the requests that need space. */
  async checkQuota(): Promise<void> {
    if (this.#dir === undefined || this.#stopped) return
    try {
      this.#growing ??= await nameless(this.#dir)
      if (this.#stopped) return await this.#growing.close()
      await this.#growing.write(BLOCK, 0, BLOCK.length, 0)
      await this.#growing.truncate()
      noteRefusal(this.#dir, undefined)
    } catch (error) {
      // The free space shows a full disk, and the store reports a failing one.
      noteRefusal(this.#dir, noSpaceCodeOf(error) === 'EDQUOT' ? 'EDQUOT' : undefined)
    }
  }

  #schedule(): void {
    if (this.#stopped) return
    this.#timer = new Housekeeping(() => {
      // The next probe is scheduled only after this one has finished, so probes do not pile up on a hung disk.
      this.#try()
        .finally(() => this.checkQuota())
        .then(
          () => this.#schedule(),
          // Ignore the error, because the store reports disk failures. The latency counts as unknown until the disk works
          // again. Until then, the config leader does not compare the members' disks.
          () => {
            this.#tookMs = []
            this.#schedule()
          },
        )
    }, this.#everyMs)
  }

  async #try(): Promise<void> {
    this.#file ??= await nameless(this.#dir!)
    // The probe was stopped before the file had been opened.
    if (this.#stopped) return this.#file.close()
    const from = monotonicMs()
    await this.#file.write(PIECE, 0, PIECE.length, 0)
    await this.#file.datasync()
    this.#tookMs = [...this.#tookMs, monotonicMs() - from].slice(-KEPT)
  }
}

/** Opens a file and unlinks it, so that nothing remains in the directory however the process ends. */
async function nameless(dir: string): Promise<FileHandle> {
  const path = join(dir, `.probe-${process.pid}`)
  const file = await open(path, 'w')
  await unlink(path)
  return file
}
