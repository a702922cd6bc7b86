// Checks and chooses the ports of a new cluster. The cluster keeps them permanently, so no other process may be using
// them.
import { createServer } from 'node:net'
import type { AddressInfo, Server } from 'node:net'
import { parseHostPort } from '@coppice/protocol'
import { ExitError, EXIT } from '@coppice/server/internal/base'

/**
 * Throws if one of the ports is in use. Call it before anything is written. `advice` explains how to choose other
 * ports.
 */
export async function refuseTaken(addresses: readonly string[], advice: string): Promise<void> {
  for (const address of addresses) {
    const { host, port } = parseHostPort(address)!
    const server = await listen(host, port).catch((error: NodeJS.ErrnoException) => {
      const why = error.code === 'EADDRINUSE' ? 'is taken by another process' : `cannot be used: ${error.message}`
      throw new ExitError(EXIT.error, `port ${port} of ${host} ${why}; ${advice}`)
    })
    await closed(server)
  }
}

/** Returns `count` free ports. They are all held open at the same time, which ensures that they are distinct. */
export async function freePorts(host: string, count: number): Promise<number[]> {
  const servers = await Promise.all(Array.from({ length: count }, () => listen(host, 0)))
  const ports = servers.map((server) => (server.address() as AddressInfo).port)
  await Promise.all(servers.map(closed))
  return ports
}

function listen(host: string, port: number): Promise<Server> {
  return new Promise((resolve, reject) => {
    const server = createServer().once('error', reject)
    server.listen(port, host, () => resolve(server))
  })
}

function closed(server: Server): Promise<unknown> {
  return new Promise((resolve) => server.close(resolve))
}
