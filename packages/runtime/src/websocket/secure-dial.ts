// The dialling side of TLS. Nothing is said to the other end before its certificate is believed.
import { connect as connectPlain, isIP } from 'node:net'
import { connect as connectTls, createSecureContext } from 'node:tls'
import { parseFingerprint, parseHostPort, type HostPort } from '@coppice/protocol'
import type { Dial } from '../link/channel.js'
import type { SecureContext, Socket, TLSSocket } from '../process/node-types.js'
import { clearTimeout, setTimeout } from '../time/timers.js'
import { dialWs } from './ws-channel.js'
import type { Credentials } from '../tls/credentials.js'
import { MAX_TRUSTED_CAS } from '../link/hello.js'
import { certificatesIn, fingerprintOf, trustAnchors } from '../tls/pem.js'
import { PinnedCas } from '../tls/pinned-cas.js'
import { NotProved, proofOf, prove } from '../tls/proof.js'
import { lookup } from '../dns/lookup.js'
import type { Connect } from '../http/client.js'

/**
 * Whom a dialling end believes, and what it shows. `ca`: fingerprints `sha256:…` of CAs, or the PEM
 * of some. `credentials`: those of a server, on whose machine this runs.
 */
export type Trust = { readonly ca: string | readonly string[] } | { readonly credentials: Credentials }

/** What the next connection is made with. */
interface Belief {
  readonly context: SecureContext
  /** The only cluster whose certificates count; undefined: the CA alone counts. */
  readonly cluster?: string
  /** Servers without TLS are spoken with, too. */
  readonly alsoPlain?: boolean
  /** Whether something was learnt from a connection with which the next one may be believed. */
  learn?(socket: TLSSocket): boolean
}

const TIMEOUT_MS = 3_000

/** Connects by TLS, to servers of this trust alone. Throws a RangeError for a `ca` that is none. */
export function secureDial(trust: Trust): Dial {
  const belief = beliefIn(trust)
  const trusts = 'ca' in trust ? fingerprintsOf(trust.ca) : undefined
  return (address, path) =>
    Object.assign(
      dialWs(address, path, (at) => secureSocket(at, belief)),
      { trusts },
    )
}

/** Undefined for a bundle of many CAs, which would not fit into the handshake. */
function fingerprintsOf(ca: string | readonly string[]): readonly string[] | undefined {
  const all = typeof ca === 'string' ? certificatesIn(ca).map(fingerprintOf) : ca.map(parseFingerprint)
  return all.length > MAX_TRUSTED_CAS ? undefined : all
}

/**
 * The same for a server that speaks for one of its callers: it shows no certificate, so the caller's
 * token counts.
 */
export function secureDialForCallers(credentials: Credentials): Dial {
  const connect = secureConnectForCallers(credentials)
  return (address, path) => dialWs(address, path, connect)
}

/** The connections below those of `secureDialForCallers`. */
export function secureConnectForCallers(credentials: Credentials): Connect {
  const belief = (): Belief => ({ ...beliefOf(credentials), context: credentials.callerContext })
  return (address) => secureSocket(address, belief)
}

/** A connection for something else than links. Rejects in words, as `secureDial` does. */
export function secureConnect(address: string, trust: Trust): Promise<Socket> {
  return secureSocket(address, beliefIn(trust))
}

/** A connection whose other end is believed. Rejects in words that name what is wrong. */
async function secureSocket(address: string, belief: () => Belief): Promise<Socket> {
  const at = parseHostPort(address)
  if (at === undefined) throw new Error(`'${address}' is not an address`)
  for (;;) {
    const { context, cluster, alsoPlain, learn } = belief()
    const socket = await shakeHands(at, context)
    if (socket === undefined) {
      if (alsoPlain === true) return connectPlain({ ...at, lookup }).on('error', () => undefined)
      throw new NotProved(`${address} does not use TLS: omit ca, or secure the cluster`)
    }
    if (!socket.authorized && learn?.(socket) === true) {
      socket.destroy()
      continue
    }
    const problem = prove(socket, address, cluster) ?? posing(socket, address)
    if (problem === undefined) return socket
    // In order, so that the other end sees whom it has shown itself to.
    socket.destroySoon()
    throw new NotProved(problem)
  }
}

/** Whoever has a client's certificate must not get the tokens of others. */
function posing(socket: Socket, address: string): string | undefined {
  const name = proofOf(socket)?.name
  return name?.role === 'client' ? `${address} has the certificate of client ${name.id}, not of a server` : undefined
}

/** undefined: the other end speaks no TLS. */
function shakeHands({ host, port }: HostPort, secureContext: SecureContext): Promise<TLSSocket | undefined> {
  return new Promise((resolve, reject) => {
    const socket = connectTls({
      host,
      port,
      lookup,
      secureContext,
      servername: isIP(host) === 0 ? host : '',
      // Judged by `prove`, with words; names of hosts do not matter.
      rejectUnauthorized: false,
      checkServerIdentity: () => undefined,
    })
    const timer = setTimeout(() => socket.destroy(new Error('no TLS handshake within 3 s')), TIMEOUT_MS)
    const onError = (error: NodeJS.ErrnoException): void => {
      clearTimeout(timer)
      if (error.code === 'ERR_SSL_WRONG_VERSION_NUMBER' || /wrong version number/.test(error.message))
        resolve(undefined)
      else reject(error)
    }
    socket.once('error', onError)
    socket.once('secureConnect', () => {
      clearTimeout(timer)
      // Whoever takes it over hears of its errors a little later.
      socket.off('error', onError).on('error', () => undefined)
      resolve(socket)
    })
  })
}

function beliefIn(trust: Trust): () => Belief {
  if ('credentials' in trust) {
    const { credentials } = trust
    return () => beliefOf(credentials)
  }
  if (typeof trust.ca === 'string') {
    const context = createSecureContext({ ca: trustAnchors(certificatesIn(trust.ca)), minVersion: 'TLSv1.3' })
    return () => ({ context })
  }
  const pinned = new PinnedCas(trust.ca)
  return () => ({ context: pinned.context, learn: (socket) => pinned.learn(socket) })
}

function beliefOf({ context, name, door }: Credentials): Belief {
  return { context, cluster: name.cluster, alsoPlain: door !== 'closed' }
}
