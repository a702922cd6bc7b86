// A lock that is a listening socket with a system-wide name: a named pipe on Windows, an abstract socket on Linux. The
// kernel releases the lock when the process exits for any reason. Abstract sockets are visible only within one network
// namespace, so Linux needs a second lock that works across containers.
//
// An abstract name has two spellings, which the kernel treats as different sockets: as it is, and padded with zeros.
// libuv up to 1.46 pads every name, libuv 1.48 to 1.50 rejects a padded name, and later versions can bind both. A
// process therefore binds the spellings that it can, and then checks that no other process has bound the other one.
import { readFileSync } from 'node:fs'
import { createServer, type Server } from 'node:net'

/** The length of a socket address in bytes, including the leading zero byte. */
const ADDRESS_BYTES = 108

/** Acquires the lock `name`. Returns undefined if another process holds it. */
export async function lockByName(name: string): Promise<{ release(): void } | undefined> {
  const isWindows = process.platform === 'win32'
  const first = await listening(isWindows ? `\\\\.\\pipe\\${name}` : `\0${name}`)
  if (first === undefined) return undefined
  const servers = [first]
  const release = () => servers.forEach((server) => server.close())
  if (isWindows) return { release }
  try {
    const padded = await listeningPadded(name)
    if (padded !== undefined) servers.push(padded)
    if (boundSpellings(name) <= servers.length) return { release }
  } catch (error) {
    release()
    throw error
  }
  release()
  return undefined
}

/** Returns undefined if the padded name is in use, possibly by this process, or if the runtime rejects it, as Bun does. */
async function listeningPadded(name: string): Promise<Server | undefined> {
  try {
    return await listening(`\0${name}`.padEnd(ADDRESS_BYTES, '\0'))
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EINVAL') return undefined
    throw error
  }
}

/** The number of spellings of `name` that are bound in this network namespace, or 0 if a sandbox hides the list. */
function boundSpellings(name: string): number {
  try {
    // The last column is the address, with "@" for each zero byte.
    return new Set(readFileSync('/proc/self/net/unix', 'latin1').match(new RegExp(` @${name}@*$`, 'gm'))).size
  } catch (error) {
    if (['ENOENT', 'EACCES', 'EPERM'].includes((error as NodeJS.ErrnoException).code!)) return 0
    throw error
  }
}

/** Starts a server whose only purpose is to occupy the address. Returns undefined if the address is in use. */
export function listening(path: string): Promise<Server | undefined> {
  return new Promise((resolve, reject) => {
    // No connection to this socket is expected.
    const server = createServer((socket) => socket.destroy())
    server.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EADDRINUSE') resolve(undefined)
      else reject(error)
    })
    server.listen({ path, exclusive: true }, () => {
      server.unref()
      resolve(server)
    })
  })
}
