// Connects the clients inside a server to other servers, through one tunnel for each address. A server without TLS
// accepts no tunnel, and gets a connection for each client.
import type { Channel, ChannelOwner, Dial } from '../link/channel.ts'
import { CLOSE_GOING_AWAY } from '../link/close-codes.ts'
import { joinHeartbeat, leaveHeartbeat } from '../link/heartbeat.ts'
import { setTimeout } from '../../process/time/timers.ts'
import { afterTurn } from '../../process/time/turn.ts'
import type { Recertification } from '../tls/recertification.ts'
import { Tunnel } from './tunnel.ts'

/** A server that has declined a tunnel is asked again after this many ms. */
const ASK_AGAIN_MS = 2_000
/** No link waits longer for its handshake. New links would otherwise keep a hopeless attempt alive. */
const OPEN_TIMEOUT_MS = 10_000

interface TunnelDials {
  /** If the server accepts no tunnel, `onDeclined` is called, and the channel then closes. */
  tunnel(address: string, onDeclined: () => void): Channel
  /** `socket` is a result of `tunnel` that has opened. */
  recertificationOf(socket: Channel): Recertification
}

/** Connects a new channel according to the present state of its address. */
type Route = (channel: DeferredChannel) => void

export class TunnelDialer {
  readonly #dials: TunnelDials
  readonly #routes = new Map<string, Route>()

  constructor(dials: TunnelDials) {
    this.#dials = dials
  }

  /**
   * With `asServer`, the channel presents this server's certificate. `direct` dials a server that accepts no tunnel. Throws
   * for an invalid address.
   */
  dial(address: string, asServer: boolean, direct: Dial): Channel {
    const channel = new DeferredChannel(asServer, direct)
    const route = this.#routes.get(address) ?? this.#openTunnel(address)
    route(channel)
    return channel
  }

  #openTunnel(address: string): Route {
    const waiting = new Set<DeferredChannel>()
    const forget = (): void => void this.#routes.delete(address)
    /** Ends the attempt. Only the first call counts. */
    const settle = (route: Route, isKept: boolean): void => {
      if (this.#routes.get(address) !== wait) return
      leaveHeartbeat(timeout)
      if (isKept) this.#routes.set(address, route)
      else forget()
      waiting.forEach(route)
      waiting.clear()
    }
    const fail = (reason: string, isRefused?: boolean): void => {
      settle((channel) => channel.fail(reason, isRefused), false)
      socket.cut()
    }
    const wait: Route = (channel) => {
      waiting.add(channel)
      channel.onAbandoned = () => {
        if (waiting.delete(channel) && waiting.size === 0) fail('no client waits for the connection')
      }
    }
    let waitedMs = 0
    const timeout = {
      onBeat: (elapsedMs: number): void => {
        waitedMs += elapsedMs
        if (waitedMs >= OPEN_TIMEOUT_MS) fail(`no handshake within ${OPEN_TIMEOUT_MS / 1_000} s`)
      },
    }
    const socket = this.#dials.tunnel(address, () => {
      if (waiting.size === 0) return
      setTimeout(forget, ASK_AGAIN_MS).unref()
      settle((channel) => channel.connect(channel.direct(address), false), true)
    })
    socket.owner = {
      onOpen: () => {
        const tunnel = new Tunnel(socket, { recertification: this.#dials.recertificationOf(socket), onEnded: forget })
        settle((channel) => channel.connect(tunnel.open(channel.asServer), true), true)
      },
      onFrame: () => undefined,
      onDrain: () => undefined,
      onError: fail,
      onClose: (code, reason) => fail(reason || `connection closed (${code})`),
    }
    joinHeartbeat(timeout)
    this.#routes.set(address, wait)
    return wait
  }
}

/** Stands for a channel that exists only once the server has accepted or declined a tunnel. */
class DeferredChannel implements Channel {
  readonly asServer: boolean
  readonly direct: Dial
  /** Called if the channel is closed before it is connected. */
  onAbandoned: (() => void) | undefined
  #owner!: ChannelOwner
  #inner: Channel | undefined
  #hasFailed = false

  constructor(asServer: boolean, direct: Dial) {
    this.asServer = asServer
    this.direct = direct
  }

  connect(inner: Channel, isOpen: boolean): void {
    this.#inner = inner
    inner.owner = this.#owner
    // The owner may not have been set yet.
    if (isOpen) queueMicrotask(() => this.#owner.onOpen())
  }

  fail(reason: string, isRefused?: boolean): void {
    if (this.#hasFailed) return
    this.#hasFailed = true
    afterTurn(() => {
      this.#owner.onError(reason, isRefused)
      this.#owner.onClose(CLOSE_GOING_AWAY, reason)
    })
  }

  get owner(): ChannelOwner {
    return this.#owner
  }

  set owner(owner: ChannelOwner) {
    this.#owner = owner
    if (this.#inner !== undefined) this.#inner.owner = owner
  }

  get isPlaintext(): boolean | undefined {
    return this.#inner?.isPlaintext
  }

  get secure(): boolean | undefined {
    return this.#inner?.secure
  }

  get peer(): Channel['peer'] {
    return this.#inner?.peer
  }

  get detectsSilence(): boolean {
    return this.#inner?.detectsSilence ?? false
  }

  get bufferedBytes(): number {
    return this.#inner?.bufferedBytes ?? 0
  }

  get socketBytes(): number {
    return this.#inner?.socketBytes ?? 0
  }

  send(frame: Uint8Array, sent?: () => void): void {
    this.#inner!.send(frame, sent)
  }

  cork(): void {
    this.#inner?.cork()
  }

  uncork(): void {
    this.#inner?.uncork()
  }

  close(code: number, reason: string): void {
    if (this.#inner === undefined) this.cut()
    else this.#inner.close(code, reason)
  }

  cut(): void {
    if (this.#inner !== undefined) return this.#inner.cut()
    this.fail('closed before it was connected')
    this.onAbandoned?.()
  }
}
