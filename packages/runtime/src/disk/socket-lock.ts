// A lock that is a listening socket in the directory itself, so that processes of all network and
// process namespaces (containers that share a volume) meet there. Whoever holds it answers a
// connection, also while it is stopped; after its death the kernel refuses one, so it never goes
// stale.
//
// The sockets lie in a directory, `lock.held`. Each process makes a directory of its own with its
// socket in it, and renames that to `lock.held`: the kernel lets that happen only while `lock.held`
// is missing or empty. A dead socket in it is removed by its name, which no other one ever has. So
// however many come at once, one gets it.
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
import { listening } from './abstract-lock.js'

const HELD = 'lock.held'
/** Of a directory that is about to become `lock.held`. */
const OWN_PREFIX = 'lock.own-'
/** Bytes of a path that a socket's address takes. */
const MAX_ADDRESS_LENGTH = 107

/**
 * Takes the directory; undefined: somebody has it. Rejects where the file system cannot hold a
 * socket.
 */
export async function lockBySocket(dir: string): Promise<{ release(): void } | undefined> {
  const held = join(dir, HELD)
  const own = mkdtempSync(join(dir, OWN_PREFIX))
  const name = basename(own).slice(OWN_PREFIX.length)
  let server: Server | undefined
  try {
    server = await withAddress(own, name, listening)
    // Others may run as another user, and must be able to see that somebody answers.
    chmodSync(join(own, name), 0o777)
    while (!moved(own, held)) {
      if (await removeDead(held)) continue
      server?.close()
      rmSync(own, { recursive: true, force: true })
      return undefined
    }
    await removeLeftOvers(dir)
  } catch (error) {
    // Whoever has the lock took it for a left-over, for nobody answered yet.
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

function moved(own: string, held: string): boolean {
  try {
    renameSync(own, held)
    return true
  } catch (error) {
    if (['ENOTEMPTY', 'EEXIST'].includes((error as NodeJS.ErrnoException).code!)) return false
    throw error
  }
}

/** False: somebody alive is in there. */
async function removeDead(held: string): Promise<boolean> {
  for (const name of namesIn(held)) {
    if (await withAddress(held, name, answers)) return false
    rmSync(join(held, name), { force: true, recursive: true })
  }
  return true
}

/** Of processes that died while they tried. */
async function removeLeftOvers(dir: string): Promise<void> {
  for (const own of namesIn(dir)) {
    if (!own.startsWith(OWN_PREFIX)) continue
    const path = join(dir, own)
    try {
      for (const name of namesIn(path))
        if (!(await withAddress(path, name, answers))) rmSync(join(path, name), { force: true })
      rmdirSync(path)
    } catch (error) {
      // Not empty: somebody is trying right now, and will be refused. Gone: somebody was, and has cleaned up.
      if (!['ENOTEMPTY', 'EEXIST', 'ENOENT'].includes((error as NodeJS.ErrnoException).code!)) throw error
    }
  }
}

function namesIn(dir: string): string[] {
  try {
    return readdirSync(dir)
  } catch (error) {
    // Its process was quicker.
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
      // Anything else (too many connections wait, no permission) says that somebody is there, or
      // may be.
      resolve(!['ECONNREFUSED', 'ENOENT', 'ENOTSOCK'].includes(code!)),
    )
  })
}

/** Runs `use` with an address for `dir`/`name`, which may be longer than an address can be. */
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
