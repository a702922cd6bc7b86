// Accepted connections that have not said who they are. They get little time and little room: who
// comes next takes the place of the one that has waited longest, so that no crowd of silent ones
// keeps a server's peers or its clients out.
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { accepted } from '../process/open-files.js'
import { clearTimeout, setTimeout, type Timer } from '../time/timers.js'

/** Who has asked for nothing after this is cut off, whatever it has begun. */
const TIMEOUT_MS = 5_000
/** From one address, at the most: more than clients that all come back at once. */
const MAX_PER_ADDRESS = 4_096

interface Stranger {
  readonly socket: Socket
  readonly address: string
  timer: Timer
}

export class UnauthenticatedConnections {
  readonly #mostOfOne: () => number
  /** By the ends of the connection, in the order in which they came. */
  readonly #all = new Map<string, Stranger>()
  readonly #byAddress = new Map<string, number>()
  /** They have said who they are, and were not served yet. */
  readonly #guests = new Map<string, Socket>()

  constructor(mostOfOne = () => Math.min(MAX_PER_ADDRESS, accepted.limits.clients / 2)) {
    this.#mostOfOne = mostOfOne
  }

  get count(): number {
    return this.#all.size + this.#guests.size
  }

  admit(socket: Socket): void {
    const { remoteAddress: address } = socket
    // It is gone already.
    if (address === undefined) return
    const key = keyOf(socket)
    const count = (this.#byAddress.get(address) ?? 0) + 1
    if (count > this.#mostOfOne()) this.#cutFirst((each) => each.address === address)
    this.#byAddress.set(address, (this.#byAddress.get(address) ?? 0) + 1)
    this.#all.set(key, { socket, address, timer: setTimeout(() => socket.destroy(), TIMEOUT_MS).unref() })
    socket.once('close', () => this.#forget(key))
  }

  /** It sends a request that is no link: that must come in full, its answer may take longer. */
  asks(request: IncomingMessage): void {
    const stranger = this.#all.get(keyOf(request.socket))
    if (stranger === undefined) return
    clearTimeout(stranger.timer)
    stranger.timer = setTimeout(() => {
      if (!request.complete) stranger.socket.destroy()
    }, TIMEOUT_MS).unref()
  }

  /**
   * It has said who it is, which may be a lie: it stays as long as there is room. The TLS socket above
   * an admitted one stands for it.
   */
  hears(socket: Socket): void {
    const key = keyOf(socket)
    const stranger = this.#all.get(key)
    this.#forget(key)
    if (stranger !== undefined) this.#guests.set(key, stranger.socket)
  }

  /** It is whom it says to be, or nobody asks. */
  knows(socket: Socket): void {
    this.#forget(keyOf(socket))
  }

  /** Cuts off who has waited longest; false: nobody waits. */
  makeRoom(): boolean {
    if (this.#cutFirst(() => true)) return true
    for (const [key, socket] of this.#guests) {
      this.#forget(key)
      socket.destroy()
      return true
    }
    return false
  }

  /** A server that listened on this port stops. */
  leave(port: number): void {
    while (this.#cutFirst(({ socket }) => socket.localPort === port)) continue
  }

  #cutFirst(isMeant: (stranger: Stranger) => boolean): boolean {
    for (const [key, stranger] of this.#all) {
      if (!isMeant(stranger)) continue
      this.#forget(key)
      stranger.socket.destroy()
      return true
    }
    return false
  }

  #forget(key: string): void {
    this.#guests.delete(key)
    const stranger = this.#all.get(key)
    if (stranger === undefined) return
    clearTimeout(stranger.timer)
    this.#all.delete(key)
    const left = this.#byAddress.get(stranger.address)! - 1
    if (left === 0) this.#byAddress.delete(stranger.address)
    else this.#byAddress.set(stranger.address, left)
  }
}

function keyOf({ remoteAddress, remotePort, localAddress, localPort }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress} ${localPort}`
}

/** Of all servers in this process. */
export const strangers = new UnauthenticatedConnections()
