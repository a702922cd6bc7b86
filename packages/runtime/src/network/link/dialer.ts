// The client's Dialer port, implemented with links.
import {
  DEFAULT_GROUP,
  encodeClientMessage,
  MAX_SEND_QUEUE_BYTES,
  NEWEST_PROTOCOL,
  PROTOCOL_VERSION,
  type ClientLink,
  type ClusterId,
  type Dialer,
  type GroupName,
  type Message,
} from '@coppice/protocol'
import type { Dial } from './channel.ts'
import { NOT_JOINED } from './cluster-agreement.ts'
import type { ChosenLink, ClusterChoice } from './cluster-choice.ts'
import { refusalOf, type Hello, type Refusal } from './hello.ts'
import type { Link, LinkOwner } from './link.ts'
import { randomId } from '../../process/random.ts'
import { RouteRace, type RaceOptions } from './route-race.ts'
import { Routes, type Route } from './routes.ts'
import { nodeText } from '../../process/node-bytes.ts'
import { clearTimeout, setTimeout, type Timer } from '../../process/time/timers.ts'
import { dialWs } from '../websocket/ws-channel.ts'

/** A link that goes through a relay tries the direct route again after this many ms, and then at doubling intervals. */
const FIRST_RECHECK_MS = 5_000
const MAX_RECHECK_MS = 300_000

/** The values that a client sends in its handshake, and the settings with which the client connects. */
export interface WsDialerOptions {
  readonly role?: 'client'
  readonly linkKind: 'client-config' | 'client-replica'
  /**
   * Returns the expected cluster id, or '' while the id is unknown. With '', a server of any cluster is accepted, and
   * `onClusterId` reports that server's cluster id.
   */
  readonly clusterId: () => ClusterId
  readonly onClusterId?: (clusterId: ClusterId) => void
  /**
   * Delays the opening of a link until the client has chosen its cluster, and ends the link if that cluster is replaced.
   * @internal
   */
  readonly choice?: ClusterChoice | undefined
  /** True: a server that does not know its cluster id yet is treated as unreachable. */
  readonly joinedOnly?: boolean | undefined
  readonly group?: GroupName
  readonly token?: string
  /** The highest protocol version that this client supports. Default: the newest. */
  readonly speaks?: number | undefined
  /** Default: WebSockets over TCP. */
  readonly dial?: Dial | undefined
  /**
   * Alternative routes to the servers, besides their advertised addresses. Default: none.
   * @internal
   */
  readonly routes?: Routes | undefined
}

/**
 * Creates a dialer for WebSocket links to servers. Each dial is one attempt, and a failure is reported through the
 * link's `onClose`.
 */
export function wsDialer<Out extends Message, In extends Message>(options: WsDialerOptions): Dialer<Out, In> {
  const incarnation = randomId()
  const hello = (): Hello => ({
    version: PROTOCOL_VERSION,
    speaks: options.speaks ?? NEWEST_PROTOCOL,
    role: 'client',
    id: '',
    storeId: '',
    incarnation,
    clusterId: options.clusterId(),
    group: options.group ?? DEFAULT_GROUP,
    token: options.token ?? '',
  })
  const role = options.linkKind === 'client-config' ? 'config' : 'replica'
  const { routes = new Routes({ entries: [] }), dial = dialWs } = options
  return {
    dial: (address, id) => new DialedLink<Out, In>({ target: { address, role, id }, routes, dial }, options, hello),
  }
}

class DialedLink<Out extends Message, In extends Message> implements ClientLink<Out, In> {
  isPatient: (() => boolean) | undefined
  onOpen: (() => void) | undefined
  onMessage: ((message: In) => void) | undefined
  onClose: ((reason: string, refusal?: string) => void) | undefined
  readonly #way: Omit<RaceOptions, 'owner'>
  readonly #greeting: Pick<LinkOwner, 'hello' | 'refuse' | 'onClusterId'>
  #race: RouteRace
  /** The open link; undefined until one of the routes has reached the server. */
  #link: Link | undefined
  /** The encoded messages that wait until the link exists. */
  #pending: Uint8Array[] = []
  #pendingBytes = 0
  #recheck: Timer | undefined
  /** The link that has reached the server, while it waits for the client to choose its cluster. */
  #held: Link | undefined
  /** Reports the end of the link to the client's choice of a cluster. */
  #leaveChoice: ((isLost: boolean) => void) | undefined

  constructor(way: Omit<RaceOptions, 'owner'>, options: WsDialerOptions, hello: () => Hello) {
    this.#way = way
    this.#greeting = {
      hello,
      refuse: (theirs) => {
        const isEarly = options.joinedOnly === true && theirs.clusterId === ''
        return isEarly ? { code: 'NOT_JOINED', reason: NOT_JOINED } : undefined
      },
      ...(options.onClusterId === undefined ? {} : { onClusterId: options.onClusterId }),
    }
    const wasDetoured = way.routes.isDetoured(way.target)
    const refuse = (link: Link, refusal: Refusal): void => {
      this.#closed(refusal.reason, refusal)
      this.onClose = undefined
      link.close(refusal.reason)
    }
    const open = (link: Link, route: Route): void => {
      if (this.#held !== link) return
      this.#held = undefined
      const refusal = refusalOf(hello(), link.theirs!)
      if (refusal !== undefined) return refuse(link, refusal)
      this.#link = link
      // Try the direct route again later, because it may have failed only while the server was starting.
      if (route.kind === 'relay') this.#recheckAfter(wasDetoured ? FIRST_RECHECK_MS : 0)
      this.onOpen?.()
      link.sendPending(this.#takePending())
    }
    const { choice } = options
    const owner: RaceOptions['owner'] = {
      ...this.#greeting,
      isPatient: () => this.isPatient?.() === true,
      onOpen: (link, route) => {
        this.#held = link
        if (choice === undefined) return open(link, route)
        const chosen: ChosenLink = { open: () => open(link, route), refuse: (refusal) => refuse(link, refusal) }
        this.#leaveChoice = (isLost) => choice.remove(chosen, isLost)
        choice.add(chosen)
      },
      onMessage: (_, message) => this.onMessage?.(message as In),
      onClose: (_, reason, refusal) => this.#closed(reason, refusal),
      onFailed: (reason, refusal) => this.#closed(reason, refusal),
    }
    this.#race = new RouteRace({ ...way, owner })
  }

  get open(): boolean {
    return this.#link?.open ?? false
  }

  get isLocal(): boolean {
    return this.#link?.isLocal ?? false
  }

  get isQueued(): boolean {
    return this.#link === undefined && (this.#held !== undefined || this.#race.isQueued)
  }

  get version(): number {
    return this.#link?.version ?? NEWEST_PROTOCOL
  }

  get queuedBytes(): number {
    return this.#link?.queuedBytes ?? this.#pendingBytes
  }

  get progress(): number {
    return this.#link?.progress ?? 0
  }

  get receivedBytes(): number {
    return this.#link?.receivedBytes ?? 0
  }

  send(message: Out): void {
    if (this.#link !== undefined) return this.#link.send(message)
    const bytes = encodeClientMessage(message, nodeText)
    if (this.#pendingBytes + bytes.length > MAX_SEND_QUEUE_BYTES) return
    this.#pending.push(bytes)
    this.#pendingBytes += bytes.length
  }

  /** Closes the link. The owner receives no more events from it. */
  close(isSurplus = false): void {
    this.onMessage = undefined
    this.onClose = undefined
    // A client also closes its link to a replica when the group has continued without that replica.
    this.#leaveChoice?.(!isSurplus && this.#way.target.role === 'replica')
    this.#race.cancel()
    ;(this.#link ?? this.#held)?.close('closed by this client')
  }

  #closed(reason: string, refusal: Refusal | undefined): void {
    this.#held = undefined
    this.#leaveChoice?.(true)
    clearTimeout(this.#recheck)
    this.#race.cancel()
    this.#takePending()
    this.onClose?.(reason, refusal?.code)
  }

  #takePending(): Uint8Array[] {
    this.#pendingBytes = 0
    return this.#pending.splice(0)
  }

  /**
   * Probes the direct route after `delayMs`. As soon as that route works, the relayed link is closed, so that the
   * link's owner dials again without the extra hop.
   */
  #recheckAfter(delayMs: number): void {
    const only = this.#way.routes.direct(this.#way.target)
    if (only === undefined) return
    const owner: RaceOptions['owner'] = {
      ...this.#greeting,
      onOpen: (probe) => {
        probe.close('closed by this client')
        this.#link?.close('the server can be reached without a relay')
      },
      onMessage: () => undefined,
      onClose: () => undefined,
      onFailed: () => this.#recheckAfter(Math.min(Math.max(2 * delayMs, FIRST_RECHECK_MS), MAX_RECHECK_MS)),
    }
    this.#recheck = setTimeout(() => (this.#race = new RouteRace({ ...this.#way, only, owner })), delayMs).unref()
  }
}
