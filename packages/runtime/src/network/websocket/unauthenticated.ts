// Tracks accepted connections that have not identified themselves. They have a short timeout, and their number is
// limited. At the limit, a new connection evicts the oldest one, so that a flood of idle connections cannot keep out
// peers or clients.
import type { Socket } from 'node:net'
import { accepted } from '../../process/open-files.ts'
import { hasBacklog } from '../../process/time/backlog.ts'
import { clearInterval, setInterval, type Timer } from '../../process/time/timers.ts'

/** A connection that has sent no complete request within this time is closed. */
const TIMEOUT_MS = 5_000
/**
 * The timeout restarts up to this many times while the server has a backlog. The connections of a fleet would otherwise be
 * closed just as their turn for a handshake comes, and return to the end of the queue.
 */
const MAX_RESTARTS = 11
/**
 * The maximum number of unauthenticated connections from one remote address. The limit is above the number of clients
 * that are expected to reconnect at once.
 */
const MAX_PER_ADDRESS = 4_096

interface Pending {
  readonly socket: Socket
  readonly address: string
  readonly timer: Timer
}

export class UnauthenticatedConnections {
  readonly #mostOfOne: () => number
  /** Keyed by the connection's endpoints, in the order of arrival. */
  readonly #all = new Map<string, Pending>()
  readonly #byAddress = new Map<string, number>()
  /** Connections that have sent their handshake, but whose credentials have not been verified yet. */
  readonly #unverified = new Map<string, Socket>()

  constructor(mostOfOne = () => Math.min(MAX_PER_ADDRESS, accepted.limits.clients / 2)) {
    this.#mostOfOne = mostOfOne
  }

  get count(): number {
    return this.#all.size + this.#unverified.size
  }

  admit(socket: Socket): void {
    const { remoteAddress: address } = socket
    // The socket is already closed.
    if (address === undefined) return
    const key = keyOf(socket)
    const count = (this.#byAddress.get(address) ?? 0) + 1
    if (count > this.#mostOfOne()) this.#cutFirst((each) => each.address === address)
    this.#byAddress.set(address, (this.#byAddress.get(address) ?? 0) + 1)
    let restarts = 0
    const timer = setInterval(() => {
      if (!hasBacklog(TIMEOUT_MS) || restarts++ >= MAX_RESTARTS) socket.destroy()
    }, TIMEOUT_MS).unref()
    this.#all.set(key, { socket, address, timer })
    socket.once('close', () => this.#forget(key))
  }

  /** Leaves the timeout of a connection to its HTTP server. It still counts against the limit of its address. */
  stopTimer(socket: Socket): void {
    clearInterval(this.#all.get(keyOf(socket))?.timer)
  }

  /**
   * Records that the connection has identified itself but is not verified yet. The connection is kept as long as there
   * is capacity. A TLS socket may be passed in place of its underlying socket.
   */
  onData(socket: Socket): void {
    const key = keyOf(socket)
    const pending = this.#all.get(key)
    if (pending === undefined) return
    this.#forget(key)
    this.#unverified.set(key, pending.socket)
  }

  /** Records that the connection is authenticated, or needs no authentication. */
  knows(socket: Socket): void {
    this.#forget(keyOf(socket))
  }

  /**
   * Closes the oldest unauthenticated connection, to make room for a new connection. Returns false if there is no such
   * connection.
   */
  makeSpace(): boolean {
    if (this.#cutFirst(() => true)) return true
    for (const [key, socket] of this.#unverified) {
      this.#forget(key)
      socket.destroy()
      return true
    }
    return false
  }

  /**
   * Closes all connections on this local port that have not identified themselves. Called when a server stops listening
   * on the port.
   */
  leave(port: number): void {
    while (this.#cutFirst(({ socket }) => socket.localPort === port)) continue
  }

  #cutFirst(isMeant: (pending: Pending) => boolean): boolean {
    for (const [key, pending] of this.#all) {
      if (!isMeant(pending)) continue
      this.#forget(key)
      pending.socket.destroy()
      return true
    }
    return false
  }

  #forget(key: string): void {
    this.#unverified.delete(key)
    const pending = this.#all.get(key)
    if (pending === undefined) return
    clearInterval(pending.timer)
    this.#all.delete(key)
    const left = this.#byAddress.get(pending.address)! - 1
    if (left === 0) this.#byAddress.delete(pending.address)
    else this.#byAddress.set(pending.address, left)
  }
}

function keyOf({ remoteAddress, remotePort, localAddress, localPort }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress} ${localPort}`
}

/** The instance that all servers in this process share. */
export const unauthenticated = new UnauthenticatedConnections()
