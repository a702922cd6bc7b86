// Closes the open connections of a server that its trust no longer covers (PROTOCOL 10). TLS checks a certificate only
// in the handshake, but a connection can last for months.
import type { Socket, TLSSocket, X509Certificate } from '../../process/node-types.ts'
import { clearTimeout, setTimeout, wallMs, type Timer } from '../../process/time/timers.ts'
import type { Credentials } from './credentials.ts'
import { certificateFrom, proofOf } from './proof.ts'
import { issuerOf, issuerOfChain, type TrustedCas } from './user-cas.ts'

/** A longer timer would miss a change of the wall clock, in ms. */
const RECHECK_MS = 3_600_000
/** A connection is drained for this long before its client's certificate expires, in ms. A call takes no longer. */
const DRAIN_MS = 10_000

/** When a client is asked to reconnect, and when its certificate has expired, in ms since 1970. */
interface Expiry {
  readonly drainAtMs: number
  readonly endMs: number
}

const NEVER: Expiry = { drainAtMs: Infinity, endMs: Infinity }
const expiryBySocket = new WeakMap<Socket, Expiry>()
const byCredentials = new WeakMap<Credentials, OpenConnections>()

/** The connections that one server has accepted or dialed. */
export class OpenConnections {
  readonly #certified = new Set<TLSSocket>()
  /** The connections without a certificate on which a user has relied on a password. */
  readonly #withPassword = new Set<TLSSocket>()
  /** The newest chain whose key the server at the other end has proved to hold since the handshake. */
  readonly #renewed = new WeakMap<TLSSocket, readonly X509Certificate[]>()

  static of(credentials: Credentials): OpenConnections {
    const connections = byCredentials.get(credentials) ?? new OpenConnections()
    byCredentials.set(credentials, connections)
    return connections
  }

  /**
   * Adds a connection whose other end has been verified. It ends with a client's certificate. That of a server is
   * renewed while its connections stay open.
   */
  add(socket: TLSSocket): void {
    const certificate = certificateFrom(socket)
    if (certificate === undefined) return
    keepWhileOpen(this.#certified, socket)
    if (proofOf(socket)?.token === undefined) return
    // OpenSSL accepts a certificate throughout its last second.
    const endMs = Date.parse(certificate.validTo) + 1_000
    // A client that returns with the same certificate gets half of the remaining time, so it reconnects only a few times.
    expiryBySocket.set(socket, { drainAtMs: endMs - Math.min(DRAIN_MS, (endMs - wallMs()) / 2), endMs })
    closeAt(socket, endMs)
  }

  addRenewed(socket: TLSSocket, chain: readonly X509Certificate[]): void {
    this.#renewed.set(socket, chain)
  }

  addWithPassword(socket: TLSSocket): void {
    keepWhileOpen(this.#withPassword, socket)
  }

  /** Closes the connections whose certificate is from none of these CAs, or no longer from the same list. */
  closeUntrusted(cas: TrustedCas): void {
    for (const socket of this.#certified) {
      const renewed = this.#renewed.get(socket)
      if (renewed !== undefined && issuerOfChain(renewed, cas) === 'cluster') continue
      const { name, isForCaller } = proofOf(socket) ?? {}
      const issuer = name === undefined && isForCaller !== true ? 'users' : 'cluster'
      if (issuerOf(certificateFrom(socket)!, cas) !== issuer) socket.destroy()
    }
  }

  closeWithPassword(): void {
    for (const socket of this.#withPassword) socket.destroy()
  }
}

/** Both times are Infinity for a connection without a client's certificate. */
export function expiryOf(socket: Socket): Expiry {
  return expiryBySocket.get(socket) ?? NEVER
}

function keepWhileOpen(sockets: Set<TLSSocket>, socket: TLSSocket): void {
  if (!sockets.has(socket) && !socket.destroyed) sockets.add(socket.once('close', () => sockets.delete(socket)))
}

function closeAt(socket: TLSSocket, endMs: number): void {
  let timer: Timer | undefined
  const check = (): void => {
    const leftMs = endMs - wallMs()
    if (leftMs <= 0) socket.destroy()
    else timer = setTimeout(check, Math.min(leftMs, RECHECK_MS)).unref()
  }
  socket.once('close', () => clearTimeout(timer))
  check()
}
