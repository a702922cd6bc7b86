// Simulated client connections. Like TCP connections, they are ordered and reliable as long as they are open. A
// partition stalls a connection, and after a while breaks it at both ends. A dead process refuses new connections and
// resets existing ones. The fault injector may reset any connection, which loses everything in flight.
import { asKnownBy, commonVersion } from '@coppice/protocol'
import type { Caller, ClientLink, ConnectionId, LinkKind, Message } from '@coppice/protocol'
import type { AcceptQueue } from './accept-queue.ts'
import { pack, type Parcel } from './by-value.ts'
import { FramedWay } from './framed-way.ts'
import type { Network, NetworkNode } from './network.ts'
import type { Prng } from './prng.ts'

/** A server process as client connections see it. */
export interface LinkServer extends NetworkNode {
  /** Delivers the client's identity before its first message. Not called for anonymous clients. */
  receiveCaller(connection: ConnectionId, caller: Caller): void
  receiveClient(connection: ConnectionId, version: number, message: Message): void
  clientGone(connection: ConnectionId): void
  /** Set if the server accepts connections at a limited rate. */
  readonly accepts?: AcceptQueue | undefined
  /** The open connections, over which `reply` effects are sent. */
  readonly connections: Map<ConnectionId, Link>
}

/** Client code as the network sees it. `run` drops the callbacks of a crashed client. */
export interface LinkClient {
  readonly id: string
  readonly alive: boolean
  /** The highest protocol version that the client supports. */
  readonly speaks: number
  /** The client's identity, or undefined if it is anonymous. */
  readonly caller?: Caller | undefined
  run(event: () => void): void
}

/** Heartbeats close a connection that has been blocked for this many ms. */
const HEARTBEAT_MS = 2_000
const STALL_MS = 40

/** One direction of a connection. It always preserves order. */
interface Way {
  readonly from: string
  readonly to: string
  readonly queue: { readonly at: number; readonly since: number; readonly arrive: () => void }[]
  last: number
}

export class Link implements ClientLink<Message, Message> {
  readonly version: number
  open = false
  onOpen: (() => void) | undefined
  onMessage: ((message: Message) => void) | undefined
  onClose: ((reason: string, refusal?: string) => void) | undefined
  readonly client: LinkClient
  readonly caller: Caller | undefined
  readonly #network: Network
  readonly #server: LinkServer | undefined
  readonly #kind: LinkKind
  readonly #connection: ConnectionId
  readonly #incarnation: number
  readonly #waiting: Message[] = []
  /** True once one side has given up. Nothing is delivered after that. */
  #broken = false
  #isClientNotified = false
  readonly #up: Way
  readonly #down: Way
  /**
   * The two directions of the connection, if this run splits messages into frames. Undefined if messages travel whole.
   */
  readonly #framed: { readonly up: FramedWay; readonly down: FramedWay } | undefined

  constructor(network: Network, client: LinkClient, server: LinkServer | undefined) {
    this.#network = network
    this.client = client
    this.caller = client.caller
    this.#server = server
    this.#kind = server?.role === 'config' ? 'client-config' : 'client-replica'
    this.#connection = ++network.connectionSeq
    this.version = commonVersion(client.speaks, server?.speaks)
    const serverId = server?.id ?? ''
    this.#up = { from: client.id, to: serverId, queue: [], last: 0 }
    this.#down = { from: serverId, to: client.id, queue: [], last: 0 }
    const { fragmentBytes } = network.options
    this.#framed =
      fragmentBytes === undefined
        ? undefined
        : {
            up: this.#framedWay(this.#up, fragmentBytes, (message) => this.#atServer(message)),
            down: this.#framedWay(this.#down, fragmentBytes, (message) => this.#atClient(message)),
          }
    this.#incarnation = server?.incarnation ?? 0
    this.#connect(network.kernel.now)
  }

  get queuedBytes(): number {
    return this.#framed?.up.queuedBytes ?? 0
  }

  get receivedBytes(): number {
    return this.#framed?.down.receivedBytes ?? 0
  }

  get serverId(): string {
    return this.#server?.id ?? 'nobody'
  }

  send(message: Message): void {
    if (this.#broken || !this.client.alive) return
    if (this.open) this.#toServer(message)
    else this.#waiting.push(message)
  }

  close(): void {
    if (this.#broken) return
    this.#isClientNotified = true
    this.break('closed by the client')
  }

  /** A reply of the server. */
  reply(message: Message): void {
    const server = this.#server
    if (server === undefined || this.#broken) return
    if (this.#framed !== undefined) return this.#sendFramed(this.#framed.down, message)
    const parcel = this.#pack(message)
    if (parcel !== undefined) this.#enqueue(this.#down, () => this.#atClient(parcel.open()))
  }

  /** Breaks the connection. Each end notices after its own delay. */
  break(reason: string): void {
    if (this.#broken) return
    this.#broken = true
    this.open = false
    const { kernel } = this.#network
    const server = this.#server
    if (server !== undefined && server.connections.delete(this.#connection)) {
      const gone = () => {
        if (server.alive && server.incarnation === this.#incarnation) server.clientGone(this.#connection)
      }
      kernel.after(this.#network.latency(), gone)
    }
    if (this.#isClientNotified) return
    this.#isClientNotified = true
    kernel.after(this.#network.latency(), () => this.client.run(() => this.onClose?.(reason)))
  }

  #connect(since: number): void {
    const { kernel } = this.#network
    const server = this.#server
    kernel.after(2 * this.#network.latency(), () => {
      if (this.#broken) return
      if (!this.client.alive) return this.break('client is gone')
      if (server === undefined || !server.alive) return this.break('connection refused')
      if (server.incarnation !== this.#incarnation) return this.break('connection reset')
      if (this.#cut()) {
        if (kernel.now - since > HEARTBEAT_MS) return this.break('connect timed out')
        kernel.after(STALL_MS, () => this.#connect(since))
        return
      }
      if (server.accepts === undefined) this.#accept(server)
      else server.accepts.add(() => this.#accept(server))
    })
  }

  /** Returns false if the connection has ended while it waited. */
  #accept(server: LinkServer): boolean {
    if (!server.alive || server.incarnation !== this.#incarnation) this.break('connection reset')
    if (this.#broken) return false
    server.connections.set(this.#connection, this)
    if (this.caller !== undefined) server.receiveCaller(this.#connection, this.caller)
    this.open = true
    this.client.run(() => this.onOpen?.())
    for (const message of this.#waiting.splice(0)) this.#toServer(message)
    return true
  }

  #cut(): boolean {
    const server = this.#server!.id
    return this.#network.isBlocked(this.client.id, server) || this.#network.isBlocked(server, this.client.id)
  }

  #toServer(message: Message): void {
    if (this.#framed !== undefined) return this.#sendFramed(this.#framed.up, message)
    const parcel = this.#pack(message)
    if (parcel !== undefined) this.#enqueue(this.#up, () => this.#atServer(parcel.open()))
  }

  #atServer(message: Message): void {
    this.#server!.receiveClient(this.#connection, this.version, message)
  }

  #atClient(message: Message): void {
    if (!this.#isClientNotified) this.client.run(() => this.onMessage?.(message))
  }

  #framedWay(way: Way, fragmentBytes: number, deliver: (message: Message) => void): FramedWay {
    const network = this.#network
    return new FramedWay({
      kind: this.#kind,
      text: network.options.text,
      fragmentBytes,
      transmit: (arrive) => this.#enqueue(way, arrive),
      deliver,
      onOvertaking: () => network.overtaken++,
    })
  }

  #sendFramed(way: FramedWay, message: Message): void {
    const known = asKnownBy(message, this.version)
    if (known !== undefined) way.sendMessage(known)
  }

  #pack(message: Message): Parcel | undefined {
    const { passMode, text } = this.#network.options
    return pack(message, this.#kind, this.version, passMode, text)
  }

  #enqueue(way: Way, arrive: () => void): void {
    const since = this.#network.kernel.now
    way.last = Math.max(way.last, since + this.#network.latency() + this.#network.delay(way.from, way.to))
    way.queue.push({ at: way.last, since, arrive })
    if (way.queue.length === 1) this.#network.kernel.at(way.last, () => this.#pump(way))
  }

  #pump(way: Way): void {
    const { kernel } = this.#network
    const server = this.#server!
    if (this.#broken) return
    if (!server.alive || server.incarnation !== this.#incarnation) return this.break('connection reset')
    const first = way.queue[0]!
    if (this.#network.isBlocked(way.from, way.to)) {
      if (kernel.now - first.since > HEARTBEAT_MS) return this.break('heartbeat lost')
      kernel.after(STALL_MS, () => this.#pump(way))
      return
    }
    way.queue.shift()
    const next = way.queue[0]
    if (next !== undefined) kernel.at(next.at, () => this.#pump(way))
    first.arrive()
  }
}

/** Resets one of the open connections of these servers, with all that is in flight on it. */
export function resetSomeLink(servers: readonly LinkServer[], random: Prng): void {
  const links = servers.flatMap((server) => [...server.connections.values()])
  if (links.length > 0) random.pick(links).break('connection reset by the nemesis')
}
