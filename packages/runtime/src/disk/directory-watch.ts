// Detects that the data directory of a running server, or a file of its store, has been deleted or replaced. Unlinked
// files stay writable, so the server would otherwise acknowledge writes that are lost when its process exits. The
// checks are asynchronous, because a hung disk must not block the event loop.
import { statSync } from 'node:fs'
import { access, readFile, stat } from 'node:fs/promises'
import { Housekeeping } from '../process/time/housekeeping.ts'

/**
 * The base interval between checks, in ms. The first directory that a process watches is checked every second, the
 * second directory every two seconds, and so on. The first directory is the server's own data directory, which contains
 * the directories of its groups.
 */
const EVERY_MS = 1_000
let watched = 0

/**
 * A file that a store has open, with its inode number. An open file keeps its inode number, even on file systems that
 * synthesize inode numbers.
 */
export interface OpenFile {
  readonly path: string
  readonly inode: bigint
}

export class DirectoryWatch {
  /** Returns the files that are currently in use. */
  files: () => readonly OpenFile[] = () => []
  /** Called after each check that finds nothing lost, so that further checks need no timer of their own. */
  onInPlace: (() => void) | undefined
  #everyMs = EVERY_MS
  readonly #dir: string
  readonly #file: string
  readonly #message: string
  readonly #inode: bigint
  #timer: Housekeeping | undefined

  /**
   * `file` is a file that exists in `dir` as long as the directory is in use. `message` is the content that this process
   * wrote to that file.
   */
  constructor(dir: string, file: string, message: string) {
    this.#dir = dir
    this.#file = file
    this.#message = message
    this.#inode = statSync(dir, { bigint: true }).ino
  }

  /**
   * Starts the checks. If the directory or a file is lost, `onLost` is called after every check until the watch is
   * stopped. The call is repeated because a store that is still being opened has no listener yet.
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
        else this.onInPlace?.()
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
      // Check the list again, because the store itself may have stopped using the file during the `stat` call.
      if (isGone && this.files().includes(file)) return file.path
    }
    return undefined
  }

  /** Rejects if the file is missing. Reading it comes last, because that takes four trips to the thread pool. */
  async #isLost(): Promise<boolean> {
    await access(this.#file)
    // The directory counts as replaced only if both the file's content and the directory's inode have changed. Either
    // change alone can be harmless: a process that failed to get the lock can change the content, and the file system
    // can change the inode.
    if ((await stat(this.#dir, { bigint: true })).ino === this.#inode) return false
    return (await readFile(this.#file, 'utf8')) !== this.#message
  }
}

/**
 * Whether the error means that the file does not exist. Other disk errors are ignored here, because the store reports
 * them.
 */
function isMissing(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === 'ENOENT'
}
