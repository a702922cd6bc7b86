// One process per data directory (PROTOCOL 7: lmdb alone lets two processes write one environment).
// The kernel holds the lock and drops it with the process, however it dies, so it never goes stale
// and no liveness check can race:
//   Linux    a socket in the directory (socket-lock.ts), which holds across containers, and one in the abstract namespace, named after the
//            directory's device and inode (any path leads to the same), where servers of older versions are met;
//   Windows  a named pipe of that name;
//   macOS    the lock file itself, opened with O_EXLOCK.
// The lock file only tells who holds it, and by being there that the directory is still the one
// that was taken.
import { closeSync, constants, openSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { makeDirectory } from '../process/make-directory.js'
import { StartupError } from '../process/startup-error.js'
import { lockByName } from './abstract-lock.js'
import { DirectoryWatch, type OpenFile } from './directory-watch.js'
import { lockBySocket } from './socket-lock.js'

/** A data directory that is this process's. */
export interface DataDirLock {
  /**
   * Called when the directory was deleted, or put aside for another, and again until the lock is
   * released: what is written goes nowhere. Set by whoever writes to it.
   */
  onLost: (reason: string) => void
  /** `onLost` is also called when one of these is deleted or replaced. They are asked for at each look. */
  watchFiles(files: () => readonly OpenFile[]): void
  release(): void
}

type Held = { release(): void } | undefined

const LOCK_FILE = 'LOCK'
// From <fcntl.h> of macOS; Node has no name for it.
const O_EXLOCK = 0x20
const NO_SPACE = new Set(['ENOSPC', 'EDQUOT'])

/**
 * Makes `dir` if needed and takes it for this process; `what` names the holder to others ('replica
 * r1'). Rejects with a StartupError that says who has it.
 */
export async function lockDataDir(dir: string, what: string): Promise<DataDirLock> {
  const unusable = (problem: string, error: unknown): StartupError =>
    new StartupError(
      'DIRECTORY_UNUSABLE',
      `data directory ${dir} cannot be ${problem}: ${(error as Error).message}`,
      error,
    )
  let identity: string
  try {
    makeDirectory(dir)
    const stat = statSync(dir, { bigint: true })
    identity = `coppice-${stat.dev.toString(16)}-${stat.ino.toString(16)}`
  } catch (error) {
    throw unusable('used', error)
  }
  const file = join(dir, LOCK_FILE)
  let held: Held
  try {
    held = await take(dir, file, identity)
  } catch (error) {
    throw unusable('written', error)
  }
  if (held === undefined)
    throw new StartupError('DIRECTORY_IN_USE', `data directory ${dir} is in use by ${holderOf(file)}`)
  const words = `${JSON.stringify({ pid: process.pid, what })}\n`
  try {
    writeFileSync(file, words)
  } catch (error) {
    // Who holds the lock is told to nobody then; a full disk must still be able to start.
    if (!NO_SPACE.has((error as NodeJS.ErrnoException).code!)) {
      held.release()
      throw unusable('written', error)
    }
  }
  const watch = new DirectoryWatch(dir, file, words)
  const lock: DataDirLock = {
    onLost: () => undefined,
    watchFiles: (files) => {
      watch.files = files
    },
    release: () => {
      watch.stop()
      held.release()
    },
  }
  watch.start((reason) => lock.onLost(reason))
  return lock
}

async function take(dir: string, file: string, identity: string): Promise<Held> {
  if (process.platform === 'darwin') return lockFile(file)
  const byName = await lockByName(identity)
  if (byName === undefined || process.platform === 'win32') return byName
  try {
    const bySocket = await lockBySocket(dir)
    if (bySocket === undefined) byName.release()
    return bySocket && { release: () => [bySocket, byName].forEach((each) => each.release()) }
  } catch (error) {
    // Some file systems hold no sockets, and a full one has no room for another. What is stored
    // there is opened all the same.
    if (NO_SOCKETS.has((error as NodeJS.ErrnoException).code!)) return byName
    byName.release()
    throw error
  }
}

const NO_SOCKETS = new Set([...NO_SPACE, 'EOPNOTSUPP', 'ENOTSUP', 'EPERM', 'EINVAL', 'ENOSYS', 'EXDEV'])

function lockFile(file: string): Held {
  try {
    const fd = openSync(file, constants.O_RDWR | constants.O_CREAT | constants.O_NONBLOCK | O_EXLOCK)
    return { release: () => closeSync(fd) }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EAGAIN') return undefined
    throw error
  }
}

function holderOf(file: string): string {
  try {
    const { pid, what } = JSON.parse(readFileSync(file, 'utf8')) as { pid: number; what: string }
    return `${what} (pid ${pid})`
  } catch {
    // The holder has not written its name yet.
    return 'another process'
  }
}
