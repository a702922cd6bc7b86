// The client side of TLS. Nothing is sent before the other end's certificate has been verified.
import { connect as connectPlain, isIP } from 'node:net'
import { connect as connectTls, createSecureContext } from 'node:tls'
import { parseFingerprint, type HostPort } from '@coppice/protocol'
import type { Channel, Dial } from '../link/channel.ts'
import type { SecureContext, Socket, TLSSocket } from '../../process/node-types.ts'
import { dialWs } from './ws-channel.ts'
import type { Credentials } from '../tls/credentials.ts'
import { MAX_TRUSTED_CAS } from '../link/hello.ts'
import { certificatesIn, fingerprintOf, trustAnchors } from '../tls/pem.ts'
import { OpenConnections } from '../tls/open-connections.ts'
import { PinnedCas } from '../tls/pinned-cas.ts'
import { limitHandshake } from '../tls/handshake-limit.ts'
import { HandshakeSlot } from '../tls/handshakes.ts'
import { FOR_CALLER, inheritProof, NotProved, proofOf, prove, TUNNEL } from '../tls/proof.ts'
import { rememberSession, sessionFor } from '../tls/resumption.ts'
import { lookup } from '../dns/lookup.ts'
import { endpointOf } from '../dns/own-addresses.ts'
import { plainConnect, type Connect } from '../http/client.ts'

/**
 * The CAs that a dialer trusts, and its own identity. `ca` holds the `sha256:…` fingerprints or the PEM of the trusted
 * CAs. `credentials` holds the key, certificate and trusted CAs of a server on this host.
 */
export type Trust = { readonly ca: string | readonly string[] } | { readonly credentials: Credentials }

/** The TLS settings for the next connection. */
interface Belief {
  readonly context: SecureContext
  /** The only cluster whose certificates are accepted. If undefined, only the CA is checked. */
  readonly cluster?: string
  /** Whether servers without TLS are accepted too. */
  readonly alsoPlain?: boolean
  /** The ALPN protocols to offer. */
  readonly protocols?: string[]
  /** Where a server keeps its connections. */
  readonly open?: OpenConnections
  /**
   * Extracts pinned CA certificates from a connection that failed verification. Returns whether another connection
   * attempt may now succeed.
   */
  learn?(socket: TLSSocket): boolean
}

const MAX_SHARED_DIALS = 64

/** The clients of a process that trust the same CAs share their TLS context, the pinned certificates and sessions. */
const dialByCa = new Map<string, Dial>()

/** Dials with TLS, and accepts only trusted servers. Throws a RangeError for an invalid `ca`. */
export function secureDial(trust: Trust): Dial {
  if ('credentials' in trust) {
    const belief = beliefIn(trust)
    return (address, path) => dialWs(address, path, (at, signal) => secureSocket(at, belief, signal))
  }
  const key = JSON.stringify(trust.ca)
  const dial = dialByCa.get(key) ?? clientDial(trust.ca)
  if (dialByCa.size >= MAX_SHARED_DIALS) dialByCa.clear()
  dialByCa.set(key, dial)
  return dial
}

/** Only connections without a certificate resume sessions, so a server always verifies the certificates of others. */
function clientDial(ca: string | readonly string[]): Dial {
  const belief = beliefIn({ ca })
  const trusts = fingerprintsOf(ca)
  return (address, path) => {
    const slot = new HandshakeSlot()
    const channel = dialWs(address, path, (_, signal) =>
      slot.run(address, async () => {
        signal?.throwIfAborted()
        return secureSocket(address, belief, signal, true)
      }),
    )
    return Object.assign(channel, { trusts, slot })
  }
}

/** Returns the fingerprints of the trusted CAs, or undefined if there are too many to fit into the handshake. */
function fingerprintsOf(ca: string | readonly string[]): readonly string[] | undefined {
  const all = typeof ca === 'string' ? certificatesIn(ca).map(fingerprintOf) : ca.map(parseFingerprint)
  return all.length > MAX_TRUSTED_CAS ? undefined : all
}

/**
 * Like `secureDial`, but for a server that acts on behalf of a client. Only the client's token determines what is allowed.
 */
export function secureDialForCallers(credentials: Credentials): Dial {
  const belief = (): Belief => ({ ...beliefOf(credentials), protocols: [FOR_CALLER, 'http/1.1'] })
  const connect: Connect = async (address, signal) => {
    const socket = await secureSocket(address, belief, signal)
    if (proofOf(socket) === undefined || (socket as TLSSocket).alpnProtocol === FOR_CALLER) return socket
    // A server that has not agreed to that protocol would give the caller the rights of this server's certificate.
    socket.destroySoon()
    return connectWithoutCertificate(credentials)(address, signal)
  }
  return (address, path) => dialWs(address, path, connect)
}

/** Like `secureDial`, but fails at a server without TLS even while the cluster accepts plain connections. */
export function tlsOnlyDial(credentials: Credentials): Dial {
  const current = beliefIn({ credentials })
  const belief = (): Belief => ({ ...current(), alsoPlain: false })
  return (address, path) => dialWs(address, path, (at, signal) => secureSocket(at, belief, signal))
}

/** Dials the connection of a tunnel. If the server accepts none, `onDeclined` is called, and the channel fails. */
export function dialTunnel(credentials: Credentials, address: string, onDeclined: () => void): Channel {
  const current = beliefIn({ credentials })
  const belief = (): Belief => ({ ...current(), protocols: [TUNNEL, 'http/1.1'] })
  return dialWs(address, '/', async (_, signal) => {
    const socket = await secureSocket(address, belief, signal)
    if ((socket as TLSSocket).alpnProtocol === TUNNEL) return socket
    socket.destroySoon()
    onDeclined()
    throw new Error(`${address} accepts no tunnel`)
  })
}

/** Opens TLS connections on which this server does not identify itself. */
export function connectWithoutCertificate(credentials: Credentials): Connect {
  const belief = (): Belief => ({ ...beliefOf(credentials), context: credentials.callerContext })
  return (address, signal) => secureSocket(address, belief, signal)
}

/**
 * Opens a TLS socket for something other than Coppice's own protocol, such as HTTP. Rejects with a descriptive error.
 */
export function secureConnect(address: string, trust: Trust): Promise<Socket> {
  return secureSocket(address, beliefIn(trust))
}

/**
 * Connects without presenting or verifying a certificate, with TLS if the server uses it. Only signed statements may be
 * exchanged over such a connection.
 */
export const unverifiedConnect: Connect = async (address) => {
  const at = endpointOf(address)
  return (at && (await shakeHands(at, createSecureContext({ ca: [], minVersion: 'TLSv1.3' })))) ?? plainConnect(address)
}

/** Opens a connection to a verified server. Rejects with an error that names the problem. */
async function secureSocket(
  address: string,
  belief: () => Belief,
  signal?: AbortSignal,
  resumes = false,
): Promise<Socket> {
  const at = endpointOf(address)
  if (at === undefined) throw new Error(`'${address}' is not a valid address; use host:port`)
  for (;;) {
    const { context, cluster, alsoPlain, learn, open, protocols } = belief()
    const session = resumes ? sessionFor(context, address) : undefined
    const socket = await shakeHands(at, context, session?.ticket, signal, protocols)
    if (socket === undefined) {
      if (alsoPlain === true) return connectPlain({ ...at, lookup }).on('error', () => undefined)
      throw new NotProved(`${address} does not use TLS: omit the "ca" option, or secure the cluster`)
    }
    if (session !== undefined && socket.authorized && socket.isSessionReused()) {
      inheritProof(socket, session.proof)
      return socket
    }
    if (!socket.authorized && learn?.(socket) === true) {
      socket.destroy()
      continue
    }
    const problem = prove(socket, address, cluster) ?? posing(socket, address)
    if (problem === undefined) {
      // The CA may have been dropped during the handshake.
      if (open !== undefined && belief().context !== context) {
        socket.destroy()
        continue
      }
      open?.add(socket)
      if (resumes) rememberSession(context, address, socket)
      return socket
    }
    // Close gracefully, so that the other end can log the connection.
    socket.destroySoon()
    throw new NotProved(problem)
  }
}

/**
 * Returns an error message if the other end has a client certificate instead of a server's. The holder of a client
 * certificate must not receive the tokens of other clients.
 */
function posing(socket: Socket, address: string): string | undefined {
  const name = proofOf(socket)?.name
  return name?.role === 'client' ? `${address} has the certificate of client ${name.id}, not of a server` : undefined
}

/** Resolves to undefined if the other end does not use TLS. */
function shakeHands(
  { host, port }: HostPort,
  secureContext: SecureContext,
  session?: Buffer,
  signal?: AbortSignal,
  protocols?: string[],
): Promise<TLSSocket | undefined> {
  return new Promise((resolve, reject) => {
    const socket = connectTls({
      host,
      port,
      lookup,
      secureContext,
      session,
      ALPNProtocols: protocols,
      servername: isIP(host) === 0 ? host : '',
      // Turn off Node's own rejection, because `prove` checks the certificate afterwards and gives better error
      // messages. Host names are not checked.
      rejectUnauthorized: false,
      checkServerIdentity: () => undefined,
    })
    limitHandshake(socket, signal)
    const onError = (error: NodeJS.ErrnoException): void => {
      if (error.code === 'ERR_SSL_WRONG_VERSION_NUMBER' || /wrong version number/.test(error.message))
        resolve(undefined)
      else reject(error)
    }
    socket.once('error', onError)
    socket.once('secureConnect', () => {
      // Ignore socket errors for now, because the caller adds its own error handler only after this promise has
      // resolved.
      socket.off('error', onError).on('error', () => undefined)
      resolve(socket)
    })
  })
}

function beliefIn(trust: Trust): () => Belief {
  if ('credentials' in trust) {
    const { credentials } = trust
    return () => {
      credentials.refresh()
      return beliefOf(credentials)
    }
  }
  if (typeof trust.ca === 'string') {
    const context = createSecureContext({ ca: trustAnchors(certificatesIn(trust.ca)), minVersion: 'TLSv1.3' })
    return () => ({ context })
  }
  const pinned = new PinnedCas(trust.ca)
  return () => {
    const { context } = pinned
    // Another connection may have learned the CA while this one was in its handshake.
    return { context, learn: (socket) => pinned.learn(socket) || pinned.context !== context }
  }
}

function beliefOf(credentials: Credentials): Belief {
  const { context, name, authMode } = credentials
  return { context, cluster: name.cluster, alsoPlain: authMode !== 'closed', open: OpenConnections.of(credentials) }
}
