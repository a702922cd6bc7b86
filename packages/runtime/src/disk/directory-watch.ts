// Detects that the data directory of a running server, or a file of its store, has been deleted or replaced. Unlinked
// files stay writable, so the server would otherwise acknowledge writes that are lost when its process exits. The
// checks are asynchronous, because a hung disk must not block the event loop.
import { statSync } from 'node:fs'
import { readFile, stat } from 'node:fs/promises'
import { Housekeeping } from '../time/housekeeping.js'

/**
 * The base interval between checks, in ms. The first directory of a process is checked every second, the second one
 * every two seconds, and so on. The first is the server's own directory, which contains the directories of its groups.
 */
const EVERY_MS = 1_000
let watched = 0

/** A file that a store has open. An open file keeps its inode number, even on file systems that synthesize them. */
export interface OpenFile {
  readonly path: string
  readonly inode: bigint
}

export class DirectoryWatch {
  /** Returns the files that are currently in use. */
  files: () => readonly OpenFile[] = () => []
  #everyMs = EVERY_MS
  readonly #dir: string
  readonly #file: string
  readonly #words: string
  readonly #inode: bigint
  #timer: Housekeeping | undefined

  /**
   * `file` exists in `dir` as long as the directory is in use. `words` is the content that this process wrote to it.
   */
  constructor(dir: string, file: string, words: string) {
    this.#dir = dir
    this.#file = file
    this.#words = words
    this.#inode = statSync(dir, { bigint: true }).ino
  }

  /**
   * Reports a loss repeatedly until the watch is stopped, because a store that is still being opened has no listener
   * yet.
   */
  start(onLost: (reason: string) => void): void {
    watched++
    this.#everyMs = EVERY_MS * watched
    this.#look(onLost)
  }

  #look(onLost: (reason: string) => void): void {
    this.#timer = new Housekeeping(() => {
      void this.#whatIsLost().then((lost) => {
        if (this.#timer === undefined) return
        this.#look(onLost)
        if (lost !== undefined) onLost(`${lost} was deleted or replaced while this server was using it`)
      })
    }, this.#everyMs)
  }

  stop(): void {
    if (this.#timer !== undefined) watched--
    this.#timer?.cancel()
    this.#timer = undefined
  }

  async #whatIsLost(): Promise<string | undefined> {
    if (await this.#isLost().catch(isMissing)) return `data directory ${this.#dir}`
    for (const file of this.files()) {
      const isGone = await stat(file.path, { bigint: true }).then(({ ino }) => ino !== file.inode, isMissing)
      // The store itself may have released the file in the meantime.
      if (isGone && this.files().includes(file)) return file.path
    }
    return undefined
  }

  async #isLost(): Promise<boolean> {
    if ((await readFile(this.#file, 'utf8')) === this.#words) return false
    // The directory counts as replaced only if both the file's content and the directory's inode have changed. A
    // process that was refused the lock can change the content alone, and the file system can change the inode alone.
    return (await stat(this.#dir, { bigint: true })).ino !== this.#inode
  }
}

/** The store itself reports all other disk errors. */
function isMissing(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === 'ENOENT'
}
