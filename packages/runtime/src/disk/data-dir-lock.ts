// Ensures that only one process uses a data directory (PROTOCOL 7), because lmdb alone would let two processes write to
// one environment. The kernel holds the lock and releases it when the process exits for any reason, so the lock never
// goes stale and needs no liveness check. The mechanism depends on the system:
// - Linux: a socket in the directory (socket-lock.ts), which works across containers. In addition, an abstract socket
// (abstract-lock.ts), which needs no disk space. It is named after the directory's
// device and inode, which are the same for every path to the directory.
// - Windows: a named pipe with that same name.
// - macOS: the lock file itself, opened with O_EXLOCK.
//
// The content of the lock file only names the holder. The file's presence shows that the directory has not been
// replaced.
import { closeSync, constants, openSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { StartupError } from '../process/startup-error.ts'
import { lockByName } from './abstract-lock.ts'
import { makeDataDir, unusable } from './data-dir.ts'
import { DirectoryWatch, type OpenFile } from './directory-watch.ts'
import { noSpaceCodeOf } from './no-space.ts'
import { restrictToOwner } from './owner-only.ts'
import { isLockedBySocket, lockBySocket } from './socket-lock.ts'

export type { OpenFile }

/** The lock of this process on a data directory. */
export interface DataDirLock {
  /**
   * Called when the data directory has been deleted or replaced, so that further writes would be lost. The callback is
   * repeated until the lock is released. The code that writes to the directory sets this callback.
   */
  onLost: (reason: string) => void
  /**
   * Makes the lock also call `onLost` when one of the given files is deleted or replaced. The function `files` is
   * called before every check, to get the current list. `onInPlace` is called after each check that finds nothing lost.
   */
  watchFiles(files: () => readonly OpenFile[], onInPlace?: () => void): void
  /** Ends the checks, for a holder that stores nothing in the directory itself. */
  stopWatching(): void
  release(): void
  [Symbol.dispose](): void
}

type Held = { release(): void } | undefined

const LOCK_FILE = 'LOCK'
// From <fcntl.h> of macOS; Node has no name for it.
const O_EXLOCK = 0x20

/**
 * Creates `dir` if necessary and locks it for this process. `what` describes the holder to other processes, for example
 * 'replica r1'. If the directory is already locked, rejects with a StartupError that names the current holder.
 * With `isOwn`, other users lose their access to the directory and to the entries whose names it accepts.
 */
export async function lockDataDir(dir: string, what: string, isOwn?: (name: string) => boolean): Promise<DataDirLock> {
  makeDataDir(dir)
  let identity: string
  try {
    if (isOwn !== undefined) restrictToOwner(dir, (name) => name === LOCK_FILE || isOwn(name))
    identity = identityOf(dir)
  } catch (error) {
    throw unusable(dir, 'used', error)
  }
  const file = join(dir, LOCK_FILE)
  let held: Held
  try {
    held = await take(dir, file, identity)
  } catch (error) {
    throw unusable(dir, 'written', error)
  }
  if (held === undefined) throw inUse(dir)
  const contents = `${JSON.stringify({ pid: process.pid, what })}\n`
  try {
    writeFileSync(file, contents, { mode: 0o600 })
  } catch (error) {
    // Ignore a full disk, because a server must still be able to start. The lock file then does not record which
    // process holds the lock.
    if (noSpaceCodeOf(error) === undefined) {
      held.release()
      throw unusable(dir, 'written', error)
    }
  }
  const watch = new DirectoryWatch(dir, file, contents)
  const lock: DataDirLock = {
    onLost: () => undefined,
    watchFiles: (files, onInPlace) => {
      watch.onInPlace = onInPlace
      watch.files = files
    },
    stopWatching: () => watch.stop(),
    release: () => {
      watch.stop()
      held.release()
    },
    [Symbol.dispose]: () => lock.release(),
  }
  watch.start((reason) => lock.onLost(reason))
  return lock
}

/**
 * Like `lockDataDir`, but writes nothing. It therefore does not stop a server that starts later in another
 * container.
 */
export async function lockForReading(dir: string): Promise<{ release(): void }> {
  let held: Held
  try {
    if (process.platform === 'darwin') held = lockFile(join(dir, LOCK_FILE), constants.O_RDONLY)
    else if (process.platform === 'win32' || !(await isLockedBySocket(dir))) held = await lockByName(identityOf(dir))
  } catch (error) {
    // No server has used a directory that has no lock file.
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return { release: () => undefined }
    throw unusable(dir, 'used', error)
  }
  if (held === undefined) throw inUse(dir)
  return held
}

function identityOf(dir: string): string {
  const { dev, ino } = statSync(dir, { bigint: true })
  return `coppice-${dev.toString(16)}-${ino.toString(16)}`
}

function inUse(dir: string): StartupError {
  return new StartupError('DIRECTORY_IN_USE', `data directory ${dir} is in use by ${holderOf(join(dir, LOCK_FILE))}`)
}

async function take(dir: string, file: string, identity: string): Promise<Held> {
  if (process.platform === 'darwin') return lockFile(file, constants.O_RDWR | constants.O_CREAT)
  const byName = await lockByName(identity)
  if (byName === undefined || process.platform === 'win32') return byName
  let bySocket: Held
  try {
    bySocket = await lockBySocketIfPossible(dir)
    return bySocket && { release: () => [bySocket!, byName].forEach((each) => each.release()) }
  } finally {
    if (bySocket === undefined) byName.release()
  }
}

/**
 * Some file systems do not support sockets, and a full file system has no space for one. The caller then continues with
 * the lock by name alone, unless another process has its socket in the directory.
 */
async function lockBySocketIfPossible(dir: string): Promise<Held> {
  try {
    return await lockBySocket(dir)
  } catch (error) {
    if (noSpaceCodeOf(error) === undefined && !NO_SOCKETS.has((error as NodeJS.ErrnoException).code!)) throw error
    return (await isLockedBySocket(dir)) ? undefined : { release: () => undefined }
  }
}

const NO_SOCKETS = new Set(['EOPNOTSUPP', 'ENOTSUP', 'EPERM', 'EINVAL', 'ENOSYS', 'EXDEV'])

function lockFile(file: string, flags: number): Held {
  try {
    const fd = openSync(file, flags | constants.O_NONBLOCK | O_EXLOCK)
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
    // The process that holds the lock has not written its name to the lock file yet.
    return 'another process'
  }
}
