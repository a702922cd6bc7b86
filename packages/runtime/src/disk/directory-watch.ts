// Notices that the data directory of a running server, or a file of its store, was deleted or replaced. Open files
// live on without a name, so nothing fails: the server would acknowledge what ends with its process.
// Asked in the background: a disk that hangs must not stop the event loop.
import { statSync } from 'node:fs'
import { readFile, stat } from 'node:fs/promises'
import { Housekeeping } from '../time/housekeeping.js'

/**
 * The first directory of a process is looked at every second, the second one every two, and so on: that of the server
 * came first, and those of its many groups lie in it.
 */
const EVERY_MS = 1_000
let watched = 0

/** A file that a store has open. That keeps its inode what it is, also where a file system makes inodes up. */
export interface OpenFile {
  readonly path: string
  readonly inode: bigint
}

export class DirectoryWatch {
  /** Those that are in use now. */
  files: () => readonly OpenFile[] = () => []
  #everyMs = EVERY_MS
  readonly #dir: string
  readonly #file: string
  readonly #words: string
  readonly #inode: bigint
  #timer: Housekeeping | undefined

  /** `file`: lies in `dir` as long as that is in use; `words`: what this process wrote into it. */
  constructor(dir: string, file: string, words: string) {
    this.#dir = dir
    this.#file = file
    this.#words = words
    this.#inode = statSync(dir, { bigint: true }).ino
  }

  /** Tells of the loss until it is stopped: a store that is being opened cannot listen yet. */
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
      // The store itself may have given it back meanwhile.
      if (isGone && this.files().includes(file)) return file.path
    }
    return undefined
  }

  async #isLost(): Promise<boolean> {
    if ((await readFile(this.#file, 'utf8')) === this.#words) return false
    // Other words alone are those of somebody who was refused, another inode alone is the whim of
    // a file system.
    return (await stat(this.#dir, { bigint: true })).ino !== this.#inode
  }
}

/** Any other trouble with the disk is told by the store itself. */
function isMissing(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === 'ENOENT'
}
