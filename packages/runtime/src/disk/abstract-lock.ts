// A lock that is a listening socket with a system-wide name: a named pipe on Windows, an abstract socket on Linux. The
// kernel releases the lock when the process exits for any reason. Abstract sockets are visible only within one network
// namespace, so Linux needs a second lock that works across containers.
import { createServer, type Server } from 'node:net'

/** The length of a socket address in bytes, including the leading zero byte. */
const ADDRESS_BYTES = 108

/** Acquires the lock `name`. Returns undefined if another process holds it. */
export async function lockByName(name: string): Promise<{ release(): void } | undefined> {
  if (process.platform === 'win32') return held([await listening(`\\\\.\\pipe\\${name}`)])
  // Node 20 pads an abstract socket name with zeros and later versions do not, so the same lock has two different
  // names. Acquire both names where possible.
  const filled = await listening(filledUp(name))
  if (filled === undefined) return undefined
  const short = await listening(`\0${name}`)
  if (short !== undefined) return held([filled, short])
  if (await fillsUp(name)) return held([filled])
  filled.close()
  return undefined
}

function filledUp(name: string): string {
  return `\0${name}`.padEnd(ADDRESS_BYTES, '\0')
}

/**
 * Whether this version of Node pads abstract socket names with zeros. If it does, the padded and the unpadded name
 * refer to the same socket.
 */
async function fillsUp(name: string): Promise<boolean> {
  const tried = `${name}-${process.pid}-${process.hrtime.bigint()}`
  const short = await listening(`\0${tried}`)
  const filled = await listening(filledUp(tried))
  short?.close()
  filled?.close()
  return filled === undefined
}

function held(servers: readonly (Server | undefined)[]): { release(): void } | undefined {
  if (servers.includes(undefined)) return undefined
  return { release: () => void servers.forEach((server) => server?.close()) }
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
