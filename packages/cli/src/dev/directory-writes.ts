// Notices writes to the files in some directories.
import { watch } from 'node:fs'

export class DirectoryWrites {
  readonly #signal: AbortSignal
  #hasWrite = false
  #isWatching = true
  #wake: (() => void) | undefined

  /** Watches until `signal` aborts. */
  constructor(directories: readonly string[], signal: AbortSignal) {
    this.#signal = signal
    const onWrite = (): void => {
      this.#hasWrite = true
      this.#wake?.()
    }
    // Without a watcher, for example at the system's limit, the caller must assume that there are always writes.
    const onError = (): void => {
      this.#isWatching = false
      this.#wake?.()
    }
    signal.addEventListener('abort', () => this.#wake?.())
    try {
      for (const directory of directories) watch(directory, { signal, persistent: false }, onWrite).on('error', onError)
    } catch {
      onError()
    }
  }

  /** Waits for a write since the previous call, but for at most `timeoutMs`. */
  async next(timeoutMs: number): Promise<void> {
    if (!this.#hasWrite && this.#isWatching && !this.#signal.aborted) {
      const timer = setTimeout(() => this.#wake?.(), timeoutMs)
      await new Promise<void>((resolve) => (this.#wake = resolve))
      clearTimeout(timer)
    }
    this.#hasWrite = false
  }
}
