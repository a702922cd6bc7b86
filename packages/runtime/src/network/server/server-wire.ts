// Manages all connections of one server process. It accepts peers and clients, dials peers on demand, and passes
// received messages to the process. The cores decide what to send. A message that cannot be sent now is dropped, as on
// a lossy network.
import {
  asKnownBy,
  decodeMessage,
  encodeMessage,
  isName,
  NEWEST_PROTOCOL,
  PROTOCOL_VERSION,
  type ConnectionId,
  type Message,
  type NodeId,
  type Sender,
  UNKNOWN_ADDRESS,
} from '@coppice/protocol'
import type { CallerCredentials } from './caller.ts'
import type { Channel, AuthState, Listener, Transport } from '../link/channel.ts'
import { CLOSE_GOING_AWAY, CLOSE_POLICY } from '../link/close-codes.ts'
import { GroupBindings, type GroupBinding } from './group-bindings.ts'
import { GroupWire } from './group-wire.ts'
import type { Hello, Refusal } from '../link/hello.ts'
import { Link, type LinkOwner } from '../link/link.ts'
import { IN_PROCESS, localChannels } from '../link/local-channel.ts'
import { wsTransport } from '../websocket/listener.ts'
import { Peer, type PeerLink } from '../link/peer.ts'
import { randomId } from '../../process/random.ts'
import { ServerClients } from './server-clients.ts'
import { PortProber } from './port-prober.ts'
import { isLoginToken } from '../tls/certificate-token.ts'
import type { AuthMode } from '../tls/credentials.ts'
import { NEEDS_CERTIFICATE } from '../tls/proof.ts'
import { GroupEncoder } from './group-encoder.ts'
import type {
  GroupOnWire,
  HostWire,
  InboundRole,
  ServerRole,
  Visit,
  ServerWireOptions,
  WireMessages,
} from './wire-types.ts'
import type { OnRequest } from '../http/request.ts'
import { ANY_CONFIG_SERVER } from '../http/relay-path.ts'
import { WireGuard } from './wire-guard.ts'

/** All connections of one server process. A message that cannot be sent now is dropped, as on a lossy network. */
export class ServerWire<R extends ServerRole> implements HostWire<R> {
  /** The server has no links to other servers until it has started this guard. */
  readonly guard: WireGuard | undefined
  readonly #options: ServerWireOptions<R>
  readonly #transport: Transport
  readonly #incarnation = randomId()
  readonly #peers = new Map<NodeId, Peer>()
  /** The groups hosted here, and their clients. */
  readonly #bindings: GroupBindings<R>
  readonly #first: GroupBinding<R>
  /** Connections that have not finished their handshake. */
  readonly #unidentified = new Set<Link>()
  #listener: Listener | undefined
  #closed = false
  #authMode: AuthMode
  readonly #unsubscribeAuthMode: (() => void) | undefined
  readonly #encoder = new GroupEncoder()
  /** Detects server processes that have exited. */
  readonly #prober: PortProber | undefined

  constructor(options: ServerWireOptions<R>) {
    this.#options = options
    this.#transport = options.transport ?? wsTransport
    const authState = this.#transport.authState
    this.#authMode = authState?.authMode ?? 'open'
    this.#first = this.#bindingOf(options)
    this.#bindings = new GroupBindings(options.role, this.#first)
    this.#prober = this.#makeProber()
    this.guard =
      options.guard &&
      new WireGuard(options.guard, {
        dial: this.#transport.dial,
        logger: options.logger,
        hello: () => this.#hello(),
        unlink: (id) => {
          for (const peer of this.#peers.values()) if ((id ?? peer.id) === peer.id) peer.unlink(COPIED, CLOSE_POLICY)
        },
      })
    this.#unsubscribeAuthMode = authState?.onChange(() => {
      if (authState.problem !== undefined)
        options.logger.warn(`the new TLS credentials cannot be used: ${authState.problem}`)
      this.#onAuthMode(authState.authMode)
    })
  }

  /**
   * Starts to accept connections, and returns the bound host:port. Rejects with a StartupError if the port is in use.
   */
  async listen(): Promise<string> {
    const { onRequest } = this.#bindings
    const { succession } = this.#options
    const requests: OnRequest = (...request) => succession?.requests(...request) === true || onRequest(...request)
    this.#listener = await this.#transport.listen(
      this.#options.listen,
      (channel, from) => this.#onAccepted(channel, from),
      (from, reason, code = 'NOT_PROVED') => this.#noteRefused(from, reason, { code }),
      Object.assign(requests, { http2: onRequest.http2!, webSocket: onRequest.webSocket! }),
      (address) => this.#relayTargets(address),
    )
    return this.#listener.address
  }

  /**
   * Adds an additional group to this process, and returns the object through which that group sends and receives.
   * Throws if the group is already hosted.
   */
  join(group: GroupOnWire<R>): HostWire<R> {
    const binding = this.#bindingOf(group)
    this.#bindings.add(binding)
    const wire = this
    return new GroupWire(
      {
        get address() {
          return wire.#listener!.address
        },
        get links() {
          return wire.links
        },
        get authMode() {
          return wire.authMode
        },
        get certificate() {
          return wire.certificate
        },
        setAddress: (id, address, dial) => wire.setAddress(id, address, dial),
        say: (to, message, voice) => wire.#send(to, message, voice),
      },
      binding,
      () => this.#bindings.remove(binding),
    )
  }

  /** Records an address of a server. With `dial`, connects immediately. */
  setAddress(id: NodeId, address: string, dial = false): void {
    if (id === this.#options.id || address === UNKNOWN_ADDRESS || this.#closed) return
    const peer = this.#peer(id)
    if (address !== peer.state.address) this.#transport.prefetch?.(address)
    peer.setAddress(address)
    if (dial && this.guard?.isWaiting !== true) peer.connect()
  }

  /**
   * Sends a message to another server. The message is lost if that server cannot be reached now. A message to this
   * server itself is also lost.
   */
  send(to: NodeId, message: WireMessages[R]['says']): void {
    this.#send(to, message as Message, this.#encoder)
  }

  /** The servers to which this one is connected, or tries to connect. */
  get links(): readonly PeerLink[] {
    return [...this.#peers.values()].map((peer) => peer.state)
  }

  /** The authentication mode. */
  get authMode(): AuthMode {
    return this.#authMode
  }

  /** The validity period of the server's certificate; undefined without one. */
  get certificate(): AuthState['certificate'] {
    return this.#transport.authState?.certificate
  }

  /**
   * Connects a client in this process to this server, without a socket. With `asServer`, the client has this server's
   * identity.
   * @internal
   */
  connectLocally(asServer: boolean): Channel {
    const { id, role, clusterId } = this.#options
    const secure = this.#transport.authState !== undefined
    const { dialed, accepted } = localChannels(
      secure,
      secure && asServer ? { cluster: clusterId(), role, id } : undefined,
    )
    this.#onAccepted(accepted, IN_PROCESS)
    return dialed
  }

  /** Sends one request to this server with a client's credentials. Rejects on a timeout. */
  ask(who: CallerCredentials, message: WireMessages[R]['client']): Promise<WireMessages[R]['answer']> {
    return this.#first.clients.ask(who, message)
  }

  visit(who: CallerCredentials, onAnswer: (answer: WireMessages[R]['answer']) => void): Visit<R> {
    return this.#first.clients.visit(who, onAnswer)
  }

  /** Sends a reply to a client. The reply is dropped if the client has disconnected. */
  reply(connection: ConnectionId, message: WireMessages[R]['answer']): void {
    this.#first.clients.reply(connection, message)
  }

  /** Closes all connections gracefully and stops listening. */
  async close(): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    this.guard?.stop()
    this.#unsubscribeAuthMode?.()
    for (const peer of this.#peers.values()) peer.close(STOPPING, CLOSE_GOING_AWAY)
    for (const { clients } of this.#bindings.all) clients.close(STOPPING, CLOSE_GOING_AWAY)
    for (const link of this.#unidentified) link.close(STOPPING, CLOSE_GOING_AWAY)
    await this.#listener?.close()
  }

  /**
   * Returns the addresses to which a client's request for `address` may be relayed. Only servers of the cluster
   * qualify, so a client cannot use the relay to reach any other host.
   */
  #relayTargets(address: string): readonly string[] | 'self' {
    const peers = [...this.#peers.values()]
    if (address === this.#options.address?.()) return 'self'
    if (address !== ANY_CONFIG_SERVER) return peers.some((peer) => peer.addresses.includes(address)) ? [address] : []
    if (this.#options.role === 'config') return 'self'
    return peers.filter((peer) => peer.role === 'config').flatMap((peer) => peer.addresses.slice(0, 1))
  }

  #send(to: NodeId, message: Message, voice: GroupEncoder): void {
    const peer = this.#closed || this.guard?.isWaiting === true ? undefined : this.#peers.get(to)
    if (peer !== undefined) voice.say(peer, message)
  }

  #bindingOf({ group, storeId, handlers, requests, logger }: GroupOnWire<R>): GroupBinding<R> {
    return { group, storeId, handlers, requests, clients: new ServerClients(handlers, logger, this.#authMode) }
  }

  /**
   * Builds this server's handshake message. For a client, the message describes the group that the client asked for.
   */
  #hello(theirs?: Hello, inquiry?: string): Hello {
    const { role, id, clusterId } = this.#options
    const { group, storeId } = (theirs?.role === 'client' ? this.#bindings.of(theirs.group) : undefined) ?? this.#first
    const incarnation = this.#incarnation
    const speaks = this.#options.speaks ?? NEWEST_PROTOCOL
    const address = this.#options.address?.()
    return {
      version: PROTOCOL_VERSION,
      speaks,
      role,
      id,
      storeId,
      incarnation,
      clusterId: clusterId(),
      group,
      token: '',
      ...(address === undefined ? {} : { address }),
      ...this.guard?.helloFields(inquiry),
      ...(theirs?.probe === true ? { notices: this.#options.succession?.forClients } : {}),
    }
  }

  #makeProber(): PortProber | undefined {
    const { handlers } = this.#options
    const probe = this.#transport.knock
    if (handlers.onServerGone === undefined || probe === undefined) return undefined
    const isLinked = (id: NodeId): boolean => this.#peers.get(id)?.state.connected === true
    return new PortProber(probe, isLinked, (server) => {
      if (!this.#closed) handlers.onServerGone!(server)
    })
  }

  #onLinked({ theirs, dialed }: Link): void {
    // A server that connects may have restarted, with a new address behind its name.
    if (!dialed) for (const address of this.#peer(theirs!.id).addresses) this.#transport.prefetch?.(address)
    this.guard?.onLinked(theirs!)
    void this.#prober?.onLinked(theirs!.id, theirs!.address)
  }

  #onUnlinked({ theirs }: Link): void {
    if (theirs !== undefined) this.guard?.onUnlinked(theirs)
    if (theirs !== undefined && !this.#closed) void this.#prober?.onUnlinked(theirs)
  }

  #peer(id: NodeId): Peer {
    let peer = this.#peers.get(id)
    if (peer === undefined) {
      peer = new Peer(id, this.#options.id, this.#transport.dial, (each) => this.#ownerOfDialed(each))
      this.#peers.set(id, peer)
    }
    return peer
  }

  #ownerOfDialed(peer: Peer): LinkOwner {
    let sender: Sender = { id: peer.id, storeId: '', version: PROTOCOL_VERSION }
    return {
      decode: decodeMessage,
      convert: asKnownBy,
      encode: encodeMessage,
      hello: () => this.#hello(),
      refuse: (theirs) => (theirs.id === peer.id ? this.#refuseServer(theirs, true) : wrongServer(peer.id, theirs)),
      onOpen: (link) => {
        sender = senderOf(link)
        peer.onOpen(link)
        this.#onLinked(link)
      },
      onMessage: (link, message, speaker) => this.#bindings.receive(link.theirs!, sender, message, speaker),
      onProgress: (link) => this.#bindings.onProgress(link.theirs!),
      onClose: (link, reason, refusal) => {
        peer.onClose(link, reason, refusal)
        this.#onUnlinked(link)
        this.#noteDialProblem(peer, reason, refusal)
        if (refusal !== undefined) this.guard?.onRefused({ id: peer.id, address: peer.dialedAt }, refusal)
      },
    }
  }

  #onAccepted(channel: Channel, from: string): void {
    let role: InboundRole | undefined
    const link: Link = new Link(channel, false, {
      decode: decodeMessage,
      convert: asKnownBy,
      encode: encodeMessage,
      hello: (theirs) => {
        const isServer = this.#authMode !== 'closed' || (link.peer?.role ?? 'client') !== 'client'
        return this.#hello(theirs, isServer ? theirs?.inquiry : undefined)
      },
      refuse: (theirs) => {
        if (theirs.role === 'client') return theirs.probe === true ? undefined : this.#refuseClient(channel, theirs)
        return this.#refuseUnproved(link, theirs) ?? this.#refuseServer(theirs, false)
      },
      onOpen: () => {
        this.#unidentified.delete(link)
        if (link.theirs!.role === 'client' && link.theirs!.probe === true) {
          role = { onMessage: () => undefined, onClose: () => undefined }
          return this.#onProbe(link)
        }
        role = link.theirs!.role === 'client' ? this.#clientsOf(link.theirs!).enter(link, from) : this.#serverOn(link)
      },
      onMessage: (_, message, speaker) => role!.onMessage(message, speaker),
      onProgress: () => this.#bindings.onProgress(link.theirs!),
      onClose: (_, reason, refusal) => {
        this.#unidentified.delete(link)
        if (role !== undefined) return role.onClose(reason)
        // Log a bad first frame or a refusal here, because a connection has no handler until its hello is accepted.
        if (!link.hasPeerLeft) this.#noteRefused(from, reason, refusal)
      },
    })
    this.#unidentified.add(link)
    if (this.#closed) link.close(STOPPING, CLOSE_GOING_AWAY)
  }

  /** A probe is no client: it is not counted, audited or served. */
  #onProbe(link: Link): void {
    const { notices } = link.theirs!
    if (notices !== undefined) void this.#options.succession?.fromClient(notices)
    link.close('the probe was answered')
  }

  #serverOn(link: Link): InboundRole {
    link.admit()
    const sender = senderOf(link)
    const peer = this.#peer(sender.id)
    peer.onOpen(link)
    this.#onLinked(link)
    return {
      onMessage: (message, speaker) => this.#bindings.receive(link.theirs!, sender, message, speaker),
      onClose: (reason) => {
        peer.onClose(link, reason)
        this.#onUnlinked(link)
        this.#options.logger.debug('peer gone', { peer: peer.id, reason })
        if (peer.forgettable) this.#peers.delete(peer.id)
      },
    }
  }

  /**
   * Returns the client connections of the group in a client's handshake. A config server keeps the clients of all
   * groups in one set.
   */
  #clientsOf({ group }: Hello): ServerClients<R> {
    return (this.#bindings.of(group) ?? this.#first).clients
  }

  #refuseClient(channel: Channel, theirs: Hello): Refusal | undefined {
    if (isLoginToken(theirs.token) && channel.admitsPassword?.() === false)
      return { code: 'NOT_PROVED', reason: NEEDS_CERTIFICATE }
    const reason = this.#listener?.full?.()
    return reason === undefined ? this.#clientsOf(theirs).refuse(theirs) : { code: 'OVERLOADED', reason }
  }

  /** In a secured cluster, a server must prove its identity with a certificate (PROTOCOL 10). */
  #refuseUnproved(link: Link, theirs: Hello): Refusal | undefined {
    if (this.#authMode !== 'closed' || link.peer !== undefined) return undefined
    return {
      code: 'NOT_PROVED',
      reason: `${theirs.role} ${theirs.id} presents no certificate, and this cluster is secured`,
    }
  }

  #onAuthMode(authMode: AuthMode): void {
    if (authMode === this.#authMode) return
    this.#authMode = authMode
    if (authMode === 'closed') {
      for (const peer of this.#peers.values()) peer.closeUnproved(TLS_ONLY, CLOSE_POLICY)
      for (const link of this.#unidentified) if (!link.secure) link.close(TLS_ONLY, CLOSE_POLICY)
    }
    for (const { clients } of this.#bindings.all) clients.onAuthMode(authMode, TLS_ONLY)
  }

  #refuseServer(theirs: Hello, isDialed: boolean): Refusal | undefined {
    if (!isName(theirs.id)) return { code: 'BAD_HELLO', reason: 'a server must send its id' }
    // Refuse a peer that claims this server's own id, so that the two processes are not confused.
    if (theirs.id === this.#options.id)
      return { code: 'WRONG_SERVER', reason: `the peer uses the id of this server, ${theirs.id}` }
    return this.guard?.refuse(theirs, isDialed)
  }

  #noteRefused(from: string, reason: string, refusal: { readonly code: string } | undefined): void {
    if (!this.#closed) this.#options.logger.event('linkRefused', { from, reason, code: refusal?.code })
  }

  #noteDialProblem(peer: Peer, reason: string, refusal: Refusal | undefined): void {
    if (this.#closed || !peer.isNews(reason)) return
    if (refusal === undefined) this.#options.logger.debug('peer gone', { peer: peer.id, reason })
    else
      this.#options.logger.event('linkRefused', { peer: peer.id, address: peer.dialedAt, reason, code: refusal.code })
  }
}

const COPIED = 'another process runs a copy of the data directory'
const STOPPING = 'the server is stopping'
const TLS_ONLY = 'the cluster is secured now and accepts TLS only'

function senderOf(link: Link): Sender {
  const { id, storeId, address } = link.theirs!
  return { id, storeId, version: link.version, ...(address === undefined ? {} : { address }) }
}

function wrongServer(wanted: NodeId, theirs: Hello): Refusal {
  return {
    code: 'WRONG_SERVER',
    reason: `the address of ${wanted} leads to ${theirs.id === '' ? 'a client' : theirs.id}`,
  }
}
