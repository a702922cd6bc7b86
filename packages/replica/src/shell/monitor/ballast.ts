// A file that holds disk space for the writes that free space on a full disk (PROTOCOL 7 V4). The stores of a process
// share it. Its bytes are random, because a file system may compress or deduplicate anything else.
import { randomFill } from 'node:crypto'
import { open, stat, truncate } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { noSpaceCodeOf } from '@coppice/runtime/server'

const MiB = 1024 * 1024
export const BALLAST_BYTES = 32 * MiB
/** The file grows and shrinks in steps, so that no flush delays the log, and another program finds little to take. */
const STEP_BYTES = 4 * MiB
const STEPS_AT_ONCE = 2
/** A step is written from one small buffer, because the allocator would keep the memory of large ones. */
const PIECE_BYTES = 64 * 1024

/** A store of release 0.8.0 has a file of zeros under the same name, and of any size. */
export const ballastPathIn = (dataDir: string): string => join(dataDir, 'log', 'reserve')

export class Ballast {
  readonly path: string
  /** The size of the file, as last seen. */
  bytes = 0
  /** Settles when all changes of the file so far have ended. */
  #queue: Promise<unknown> = Promise.resolve()
  /** Whether the file is known not to be one of zeros. */
  #isRandom = false
  #isRefilling = false
  /** Set while the file may grow. It receives the failure that ends this. */
  #warn: ((message: string) => void) | undefined

  constructor(dataDir: string) {
    this.path = ballastPathIn(dataDir)
  }

  start(warn: (message: string) => void): void {
    this.#warn = warn
  }

  stop(): void {
    this.#warn = undefined
  }

  /** Measures the file, and brings it towards its size if that leaves as much space again. Call it regularly. It never rejects. */
  async refill(freeBytes: number): Promise<void> {
    if (this.#isRefilling) return
    this.#isRefilling = true
    try {
      await this.#measure()
      for (let step = 0; step < STEPS_AT_ONCE && freeBytes >= 2 * BALLAST_BYTES; step++) {
        if (this.#warn === undefined || (this.#isRandom && this.bytes === BALLAST_BYTES)) break
        await this.#queued(() => this.#grow())
      }
    } catch (error) {
      // The disk may have filled since it was measured. The store itself reports a missing directory.
      if (noSpaceCodeOf(error) !== undefined || (error as NodeJS.ErrnoException).code === 'ENOENT') return
      this.#warn?.(`no space can be reserved for a full disk: ${(error as Error).message}`)
      this.stop()
    } finally {
      this.#isRefilling = false
    }
  }

  /** Frees one step. Resolves to false if nothing is left. */
  release(): Promise<boolean> {
    return this.#queued(async () => {
      const bytes = await this.#measure()
      if (bytes > 0) await truncate(this.path, Math.max(0, bytes - STEP_BYTES))
      return bytes > 0
    })
  }

  async #grow(): Promise<void> {
    const file = await open(this.path, 'a+', 0o600)
    try {
      const { buffer, bytesRead } = await file.read(Buffer.alloc(16), 0, 16, 0)
      if (bytesRead > 0 && buffer.every((byte) => byte === 0)) await truncate(this.path, 0)
      const missing = BALLAST_BYTES - (await this.#measure())
      // After a downgrade, zeros may follow the random bytes.
      if (missing < 0) await truncate(this.path, BALLAST_BYTES)
      if (missing > 0) {
        const piece = Buffer.allocUnsafeSlow(PIECE_BYTES)
        for (let left = Math.min(missing, STEP_BYTES); left > 0; left -= PIECE_BYTES) {
          await promisify(randomFill)(piece)
          await file.appendFile(piece.subarray(0, left))
        }
        await file.datasync()
      }
      this.#isRandom = true
    } finally {
      await file.close()
    }
  }

  #queued<T>(change: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(change).finally(() => this.#measure())
    // The caller receives the error.
    this.#queue = result.catch(() => undefined)
    return result
  }

  async #measure(): Promise<number> {
    const found = await stat(this.path).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOENT') throw error
    })
    return (this.bytes = found?.size ?? 0)
  }
}
