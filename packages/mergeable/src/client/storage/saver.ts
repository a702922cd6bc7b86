// Writes changes to the storage. All changes of one turn of the event loop go into one atomic write,
// and only one write is in flight at a time.
import { CopiesError } from '../copies-error.ts'
import type { CopyPorts } from '../ports.ts'

/** Adds the records of one changed object to a write. */
type Encode = (records: Map<string, string | undefined>) => void

/**
 * Encoding a large value takes time. While changes keep arriving and nobody waits for them, a write is followed by a pause
 * of this many times that duration, so that saving takes only a small share of the processor.
 */
const PAUSE_FACTOR = 20
const MAX_PAUSE_MS = 100

export class Saver {
  readonly #ports: CopyPorts
  /** The objects that have changed since the last write began. */
  readonly #dirty = new Map<string, Encode>()
  /**
   * The records that are encoded but not yet durable. If a write fails, the next write includes these records again.
   */
  #records = new Map<string, string | undefined>()
  #writing: Promise<void> | undefined = undefined
  /** The number of running calls of `saved`. */
  #waiters = 0
  #endPause: (() => void) | undefined

  constructor(ports: CopyPorts) {
    this.#ports = ports
  }

  /**
   * Schedules a write. `encode` is called when the write begins. If the write fails, the error is reported by
   * `saved()`.
   */
  changed(name: string, encode: Encode): void {
    this.#dirty.set(name, encode)
    this.#write().catch(() => undefined)
  }

  /** Resolves when all changes so far are durable. */
  async saved(): Promise<void> {
    this.#waiters++
    this.#endPause?.()
    try {
      // The write in flight may have begun before the last change, so another write may be needed. Ignore its failure
      // here, because the next statement retries the write.
      await this.#writing?.catch(() => undefined)
      if (this.#isPending) await this.#write()
    } finally {
      this.#waiters--
    }
  }

  get #isPending(): boolean {
    return this.#dirty.size > 0 || this.#records.size > 0
  }

  /** Writes until no change is left. */
  #write(): Promise<void> {
    this.#writing ??= this.#writeAll()
    return this.#writing
  }

  async #writeAll(): Promise<void> {
    // Wait for the remaining changes of this turn, such as the request of a sync that follows an edit.
    await this.#ports.endOfTurn?.()
    try {
      while (this.#isPending) {
        const pauseMs = Math.min(MAX_PAUSE_MS, PAUSE_FACTOR * (await this.#writeOnce()))
        if (this.#isPending && this.#waiters === 0 && pauseMs >= 1) await this.#pause(pauseMs)
      }
    } finally {
      // This runs synchronously after the last check of `#isPending`, so any later change starts a new write.
      this.#writing = undefined
    }
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#ports.after(ms, () => this.#endPause?.())
      this.#endPause = () => {
        this.#endPause = undefined
        cancel()
        resolve()
      }
    })
  }

  /** Returns the time that encoding has taken, in ms. */
  async #writeOnce(): Promise<number> {
    try {
      const begunAt = this.#ports.monotonicMs()
      for (const [name, encode] of this.#dirty) {
        encode(this.#records)
        this.#dirty.delete(name)
      }
      const encodeMs = this.#ports.monotonicMs() - begunAt
      await this.#ports.storage.write(new Map(this.#records))
      this.#records = new Map()
      return encodeMs
    } catch (error) {
      if (error instanceof CopiesError) throw error
      throw new CopiesError('STORAGE', `the workspace cannot be saved: ${(error as Error).message}`, error)
    }
  }
}
