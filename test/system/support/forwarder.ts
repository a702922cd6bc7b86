// A forwarded port on loopback, as ssh -L, a load balancer or a TLS-terminating proxy provides one.
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import { onTestFinished } from 'vitest'

export interface Forwarder {
  readonly address: string
  /** The first line that each connection sent. */
  readonly requests: string[]
  /** The first lines of the connections that are still open. */
  openRequests(): string[]
  close(): void
}

interface Options {
  /** Default: a plain TCP server. */
  readonly serve?: (onSocket: (socket: Socket) => void) => Server
  readonly dial?: (port: number) => Socket
}

/** Passes connections to the ports in turn, until the test ends. */
export async function forward(ports: readonly number[], options: Options = {}): Promise<Forwarder> {
  const { serve = createServer, dial = (port) => connect(port, '127.0.0.1') } = options
  const sockets = new Map<Socket, string>()
  const requests: string[] = []
  let turn = 0
  const server = serve((from) => {
    const to = dial(ports[turn++ % ports.length]!)
    sockets.set(from, '')
    from.once('data', (data) => {
      requests.push(data.toString('latin1').split('\r\n', 1)[0]!)
      sockets.set(from, requests.at(-1)!)
    })
    from.on('error', () => undefined).on('close', () => (sockets.delete(from), to.destroy()))
    to.on('error', () => from.destroy())
      .pipe(from)
      .pipe(to)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const close = (): void => {
    server.close()
    for (const socket of sockets.keys()) socket.destroy()
  }
  onTestFinished(close)
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    requests,
    openRequests: () => [...sockets.values()],
    close,
  }
}
