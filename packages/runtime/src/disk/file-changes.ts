// Runs a check when some files may have changed. The operating system reports changes in the files' directories, so an
// idle process does no work. A slow poll finds the changes that are not reported, for example on network file systems
// and behind symbolic links.
import { watch, type FSWatcher } from 'node:fs'
import { dirname } from 'node:path'
import { clearTimeout, setTimeout, type Timer } from '../process/time/timers.ts'

/**
 * The delay between a file change and the check, in ms. The delay allows time for the other files of the same update to
 * be written.
 */
const SETTLE_MS = 500
const POLL_MS = 15_000
/** The polling interval if a directory cannot be watched, for example at the limit of inotify watches. */
const UNWATCHED_POLL_MS = 1_000

/** Calls `check` when one of the files may have changed. */
export class FileChanges {
  readonly #check: () => Promise<boolean>
  readonly #watchers: FSWatcher[] = []
  #pollMs = POLL_MS
  /**
   * The timer of the next check; undefined while a check is running. Checks run one at a time, because a disk may hang.
   */
  #timer: Timer | undefined
  #hasChanged = false
  #isClosed = false

  /** `check` resolves to true if it must run again soon. */
  constructor(paths: readonly string[], check: () => Promise<boolean>) {
    this.#check = check
    const pollOften = (): void => {
      this.#pollMs = UNWATCHED_POLL_MS
      this.#onChange()
    }
    for (const dir of new Set(paths.map((path) => dirname(path)))) {
      try {
        this.#watchers.push(watch(dir, { persistent: false }, () => this.#onChange()).on('error', pollOften))
      } catch {
        pollOften()
      }
    }
    // Schedule an early first check, because the files may have changed since the caller last read them.
    this.#hasChanged = true
    this.#schedule()
  }

  close(): void {
    this.#isClosed = true
    clearTimeout(this.#timer)
    for (const watcher of this.#watchers) watcher.close()
  }

  #onChange(): void {
    if (this.#hasChanged) return
    this.#hasChanged = true
    if (this.#timer !== undefined) this.#schedule()
  }

  #schedule(): void {
    clearTimeout(this.#timer)
    if (this.#isClosed) return
    this.#timer = setTimeout(() => void this.#run(), this.#hasChanged ? SETTLE_MS : this.#pollMs).unref()
  }

  async #run(): Promise<void> {
    this.#timer = undefined
    this.#hasChanged = false
    try {
      if (await this.#check()) this.#hasChanged = true
    } finally {
      this.#schedule()
    }
  }
}
