// A lock that is a listening socket inside the directory, so that it works across network and process namespaces
// (containers that share a volume). Connecting to the socket succeeds while the holder is alive, even if the holder is
// paused. After the holder exits, the kernel refuses connections, so the lock never goes stale.
//
// The socket is in the directory `lock.held`. Each process creates a private directory with its own socket, and renames
// that directory to `lock.held`. The kernel allows the rename only while `lock.held` is missing or empty. A dead socket
// is removed by its unique name, so a live one is never removed by mistake. Exactly one of any number of concurrent
// processes therefore gets the lock.
import {
  chmodSync,
  closeSync,
  existsSync,
  mkdtempSync,
  openSync,
  readdirSync,
  renameSync,
  rmdirSync,
  rmSync,
} from 'node:fs'
import { connect, type Server } from 'node:net'
import { basename, join } from 'node:path'
import { listening } from './abstract-lock.ts'

const HELD = 'lock.held'
/** The prefix of a private directory that is about to be renamed to `lock.held`. */
const OWN_PREFIX = 'lock.own-'
/** The maximum length of a socket path, in bytes. */
const MAX_ADDRESS_LENGTH = 107

/**
 * Locks the directory. Returns undefined if another process holds the lock. Rejects if the file system does not support
 * sockets.
 */
export async function lockBySocket(dir: string): Promise<{ release(): void } | undefined> {
  const held = join(dir, HELD)
  const own = mkdtempSync(join(dir, OWN_PREFIX))
  const name = basename(own).slice(OWN_PREFIX.length)
  let server: Server | undefined
  try {
    server = await withAddress(own, name, listening)
    // Processes of other users must be able to connect, to see that the lock is held.
    chmodSync(join(own, name), 0o777)
    while (!moved(own, held)) {
      if (await removeDead(held)) continue
      server?.close()
      rmSync(own, { recursive: true, force: true })
      return undefined
    }
    await removeLeftOvers(dir)
  } catch (error) {
    // The lock holder may have removed this process's private directory as a leftover, because the socket in it was not
    // listening yet.
    const isGone = (error as NodeJS.ErrnoException).code === 'ENOENT' || !existsSync(own)
    const isRemoved = isGone && !existsSync(join(held, name))
    server?.close()
    rmSync(own, { recursive: true, force: true })
    if (isRemoved) return lockBySocket(dir)
    throw error
  }
  return {
    release: () => {
      rmSync(join(held, name), { force: true })
      server?.close()
    },
  }
}

/** Whether a live process holds the lock. This writes nothing. */
export async function isLockedBySocket(dir: string): Promise<boolean> {
  const held = join(dir, HELD)
  for (const name of namesIn(held)) if (await withAddress(held, name, answers)) return true
  return false
}

function moved(own: string, held: string): boolean {
  try {
    renameSync(own, held)
    return true
  } catch (error) {
    if (['ENOTEMPTY', 'EEXIST'].includes((error as NodeJS.ErrnoException).code!)) return false
    throw error
  }
}

/** Removes dead sockets. Returns false if a live process holds the lock. */
async function removeDead(held: string): Promise<boolean> {
  for (const name of namesIn(held)) {
    if (await withAddress(held, name, answers)) return false
    rmSync(join(held, name), { force: true, recursive: true })
  }
  return true
}

/** Removes the private directories of processes that died while acquiring the lock. */
async function removeLeftOvers(dir: string): Promise<void> {
  for (const own of namesIn(dir)) {
    if (!own.startsWith(OWN_PREFIX)) continue
    const path = join(dir, own)
    try {
      for (const name of namesIn(path))
        if (!(await withAddress(path, name, answers))) rmSync(join(path, name), { force: true })
      rmdirSync(path)
    } catch (error) {
      // Both errors are harmless. A directory that is not empty belongs to another process that is trying to get the
      // lock and will fail. A missing directory has already been removed by that process.
      if (!['ENOTEMPTY', 'EEXIST', 'ENOENT'].includes((error as NodeJS.ErrnoException).code!)) throw error
    }
  }
}

function namesIn(dir: string): string[] {
  try {
    return readdirSync(dir)
  } catch (error) {
    // The process that owns the directory has already removed it.
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return []
    throw error
  }
}

/** Whether a living process listens at `path`. */
function answers(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ path })
    socket.once('connect', () => {
      socket.destroy()
      resolve(true)
    })
    socket.once('error', ({ code }: NodeJS.ErrnoException) =>
      // Any other error (a full backlog, no permission) means that a process may be listening.
      resolve(!['ECONNREFUSED', 'ENOENT', 'ENOTSOCK'].includes(code!)),
    )
  })
}

/** Calls `use` with a socket address for `dir`/`name`, even if that path is longer than a socket address may be. */
async function withAddress<T>(dir: string, name: string, use: (address: string) => Promise<T>): Promise<T> {
  const path = join(dir, name)
  if (Buffer.byteLength(path) <= MAX_ADDRESS_LENGTH) return use(path)
  const fd = openSync(dir, 'r')
  try {
    return await use(`/proc/self/fd/${fd}/${name}`)
  } finally {
    closeSync(fd)
  }
}
