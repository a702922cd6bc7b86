// Links between servers with mTLS (TLS 1.3). One port serves both TLS and plain connections, and distinguishes them by
// their first byte.
import { createServer as createNetServer, type Server, type Socket } from 'node:net'
import { createServer as createTlsServer, type TLSSocket } from 'node:tls'
import type { Channel, OnRefused, Transport } from '../link/channel.ts'
import { prefetchAddress } from '../dns/lookup.ts'
import { probePort } from './probe-port.ts'
import { listenOn, type Entrance, type ListenOptions } from './listener.ts'
import { wallMs } from '../../process/time/timers.ts'
import type { ClientTrust } from '../tls/client-trust.ts'
import type { Credentials } from '../tls/credentials.ts'
import { acceptingOptions, handshakeFailure, isBrowserHello } from '../tls/client-handshakes.ts'
import { certificatesIn, fingerprintOf } from '../tls/pem.ts'
import { OpenConnections } from '../tls/open-connections.ts'
import type { TrustedCas } from '../tls/user-cas.ts'
import { rateLimited } from './refusal-log.ts'
import { paceHandshake } from '../tls/handshakes.ts'
import { FOR_CALLER, proofOf, proveClient, TUNNEL } from '../tls/proof.ts'
import {
  connectWithoutCertificate,
  dialTunnel,
  secureConnect,
  secureDial,
  secureDialForCallers,
  tlsOnlyDial,
} from './secure-dial.ts'
import type { WsChannel } from './ws-channel.ts'
import { Recertification } from '../tls/recertification.ts'
import { Relay } from './relay.ts'
import { CLOSE_GOING_AWAY } from '../link/close-codes.ts'
import { Tunnel } from '../tunnel/tunnel.ts'
import { TunnelDialer } from '../tunnel/tunnel-dialer.ts'

/** First byte of a TLS handshake; HTTP begins with a letter. */
const TLS_HANDSHAKE = 0x16

/** The `transport` of a server in a cluster with certificates. */
export function secureTransport(credentials: Credentials, options: ListenOptions = {}): Transport {
  const dial = secureDial({ credentials })
  const dialForCaller = secureDialForCallers(credentials)
  const recertificationOf = (channel: Channel, isDialed: boolean): Recertification =>
    new Recertification(credentials, (channel as WsChannel).socket as TLSSocket, isDialed)
  const dialer = new TunnelDialer({
    recertificationOf: (channel) => recertificationOf(channel, true),
    tunnel: (address, onDeclined) => dialTunnel(credentials, address, onDeclined),
  })
  return {
    dial,
    dialForCallers: (address) => dialer.dial(address, false, dialForCaller),
    dialAsServer: (address) => dialer.dial(address, true, dial),
    dialWithTls: (address) => dialer.dial(address, true, tlsOnlyDial(credentials)),
    connect: (address) => secureConnect(address, { credentials }),
    knock: probePort,
    prefetch: prefetchAddress,
    authState: credentials,
    credentials,
    clientTrust: options.clientTrust,
    listen: async (address, onChannel, onRefused, onRequest, relayTargets) => {
      const tunnels = new Set<Tunnel>()
      const accept = (channel: Channel, from: string): void => {
        if (channel.isTunnel !== true) return onChannel(channel, from)
        channel.admit?.()
        const tunnel: Tunnel = new Tunnel(channel, {
          onChannel: (carried) => onChannel(carried, from),
          recertification: recertificationOf(channel, false),
          onEnded: () => tunnels.delete(tunnel),
        })
        tunnels.add(tunnel)
      }
      const listener = await listenOn(
        address,
        accept,
        onRefused,
        options,
        onRequest,
        (http) => entranceTo(http, credentials, options, rateLimited(onRefused ?? (() => undefined))),
        new Relay(relayTargets, connectWithoutCertificate(credentials)),
      )
      const close = (): Promise<void> => {
        for (const tunnel of tunnels) tunnel.close(CLOSE_GOING_AWAY, 'the server is stopping')
        return listener.close()
      }
      return { ...listener, close }
    },
  }
}

const TLS_ONLY = 'this cluster is secured and accepts TLS only: connect with its URL, which contains ?ca=sha256:...'

function entranceTo(http: Server, credentials: Credentials, options: ListenOptions, onRefused: OnRefused): Entrance {
  const minVersion = options.tlsMinVersion ?? '1.3'
  const open = OpenConnections.of(credentials)
  const trust = (): ClientTrust =>
    options.clientTrust?.current ?? { cas: options.userCas ?? '', requiresCertificate: false }
  const requiresCertificate = (): boolean => trust().requiresCertificate && credentials.authMode === 'closed'
  let cas: TrustedCas = { cluster: [], users: [] }
  /** The sockets whose handshake has begun since a CA was last dropped. The others use a context that still trusts it. */
  let current = new WeakSet<Socket>()
  /** The sockets whose certificate was rejected, with the reason. */
  const problems = new WeakMap<Socket, string>()
  const browsers = new WeakSet<Socket>()
  // A client that offers both protocols gets HTTP/2, because it may be a proxy that carries gRPC.
  const tls = createTlsServer({
    requestCert: true,
    rejectUnauthorized: false,
    ALPNProtocols: [TUNNEL, FOR_CALLER, 'h2', 'http/1.1'],
  })
  const useNewest = (): void => {
    const before = cas
    cas = { cluster: certificatesIn(credentials.roots), users: certificatesIn(trust().cas) }
    tls.setSecureContext(acceptingOptions(credentials.contextOptions, minVersion, cas.users))
    if (requiresCertificate()) open.closeWithPassword()
    if (!hasDropped(before.cluster, cas.cluster) && !hasDropped(before.users, cas.users)) return
    current = new WeakSet()
    open.closeUntrusted(cas)
  }
  useNewest()
  tls.on('tlsClientError', (error: NodeJS.ErrnoException, socket: Socket & { _parent?: Socket }) => {
    // After a reset by the client, only the underlying socket remembers its address.
    const { remoteAddress = '?', remotePort = '?' } = socket._parent ?? socket
    const failure = handshakeFailure(error, minVersion)
    // A browser warns its user itself. After the user has accepted the certificate, it still aborts the first handshake
    // of a connection, so an open dashboard would fill the log.
    if (failure?.code === 'TLS_CERTIFICATE' && browsers.has(socket._parent ?? socket)) return
    if (failure !== undefined) onRefused(`${remoteAddress}:${remotePort}`, failure.reason, failure.code)
  })
  tls.on('secureConnection', (socket: TLSSocket & { _parent?: Socket }) => {
    if (!current.has(socket._parent!)) return void socket.destroy()
    const from = `${socket.remoteAddress}`
    const admitPassword = (): boolean => {
      if (requiresCertificate()) return false
      open.addWithPassword(socket)
      return true
    }
    const problem = proveClient(
      socket,
      from,
      credentials.name.cluster,
      cas.users.length > 0 ? cas : undefined,
      admitPassword,
    )
    if (problem === undefined) open.add(socket)
    else problems.set(socket, problem)
    // Also log any known problem with this server's own certificate. A client that rejects the certificate disconnects
    // without giving a reason.
    const reason = problem ?? ownProblem(credentials)
    if (reason !== undefined) onRefused(`${from}:${socket.remotePort}`, reason)
    http.emit('connection', socket)
  })
  // Allow half-open connections, because an HTTP client may close its sending side before it has read the response.
  const server = createNetServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
    socket.on('error', () => socket.destroy())
    onFirstBytes(socket, (first) => {
      if (isBrowserHello(first)) browsers.add(socket)
      if (first[0] !== TLS_HANDSHAKE) http.emit('connection', socket)
      else
        paceHandshake(() => {
          current.add(socket)
          if (!socket.destroyed) tls.emit('connection', socket)
        })
    })
  })
  server.once('close', credentials.onChange(useNewest))
  if (options.clientTrust !== undefined) server.once('close', options.clientTrust.onChange(useNewest))
  return {
    server,
    needsToken: () => credentials.authMode === 'closed',
    hasName: (name) => credentials.hasName(name),
    refuse: (socket) => {
      const problem = problems.get(socket)
      if (problem !== undefined || proofOf(socket) !== undefined || credentials.authMode !== 'closed') return problem
      onRefused(`${socket.remoteAddress}:${socket.remotePort}`, TLS_ONLY)
      return TLS_ONLY
    },
  }
}

function hasDropped(before: TrustedCas['users'], after: TrustedCas['users']): boolean {
  const kept = new Set(after.map(fingerprintOf))
  return before.some((ca) => !kept.has(fingerprintOf(ca)))
}

function ownProblem({ name, notAfterMs }: Credentials): string | undefined {
  if (wallMs() <= notAfterMs) return undefined
  return `the certificate of this server, ${name.id}, expired on ${new Date(notAfterMs).toUTCString()}`
}

/** Calls `run` with the first bytes, without consuming them. Does nothing if no byte arrives. */
function onFirstBytes(socket: Socket, run: (first: Buffer) => void): void {
  socket.once('readable', () => {
    const bytes = socket.read() as Buffer | null
    if (bytes === null) return void socket.destroy()
    socket.unshift(bytes)
    run(bytes)
  })
}
