// Ports that a new cluster is founded on. It keeps them for good, so they must be nobody else's.
import { createServer } from 'node:net'
import type { AddressInfo, Server } from 'node:net'
import { parseHostPort } from '@coppice/protocol'
import { CliError, EXIT } from '@coppice/server/internal/base'

/** Throws when one of them is taken, before anything is written. `advice`: how to choose others. */
export async function refuseTaken(addresses: readonly string[], advice: string): Promise<void> {
  for (const address of addresses) {
    const { host, port } = parseHostPort(address)!
    const server = await listen(host, port).catch((error: NodeJS.ErrnoException) => {
      const why = error.code === 'EADDRINUSE' ? 'is taken by another process' : `cannot be used: ${error.message}`
      throw new CliError(EXIT.error, `port ${port} of ${host} ${why}; ${advice}`)
    })
    await closed(server)
  }
}

/** All are held open together, so that no two are the same. */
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
