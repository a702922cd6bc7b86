// The connection from this process to another server. This process dials the server, with backoff, when there is
// something to send. If the server has connected to this process, that inbound link is used as well. When both servers
// dial at once, they keep the link that was opened by the server with the lower id.
import { backoffMs, NEWEST_PROTOCOL, type NodeId } from '@coppice/protocol'
import type { Dial } from './channel.ts'
import { Link, type LinkOwner } from './link.ts'
import { systemRandom } from '../../process/random.ts'
import { monotonicMs } from '../../process/time/timers.ts'
import type { LinkRole, Refusal, RefusalCode } from './hello.ts'

const FIRST_BACKOFF_MS = 20
const MAX_BACKOFF_MS = 500
/**
 * The maximum number of message bytes that are queued while a peer is being dialed. Further messages are dropped, and
 * the protocol cores retransmit them if necessary.
 */
const DIAL_QUEUE_BYTES = 4 * 1024 * 1024
/** The number of addresses that are remembered for a peer. */
const MAX_ADDRESSES = 4

/**
 * Creates the callbacks for a link that this server dials. ServerWire provides this function, so that it can validate
 * handshakes and receive messages.
 */
export type OwnerOfDialed = (peer: Peer) => LinkOwner

/** The state of this server's connection to another server. */
export interface PeerLink {
  readonly id: NodeId
  /** The address that was dialed last; '' if there was no dial. */
  readonly address: string
  readonly connected: boolean
  /** The last attempt to connect, if it failed: why, how long ago, and with which code either end refused. */
  readonly failure?: { readonly reason: string; readonly agoMs: number; readonly code?: RefusalCode }
}

export class Peer {
  readonly id: NodeId
  readonly #ownId: NodeId
  readonly #dialChannel: Dial
  readonly #ownerOf: OwnerOfDialed
  /**
   * The peer's known addresses, in the order in which they are tried. A newly learned address goes to the front. After
   * a failed dial, the front address moves to the end.
   */
  #addresses: readonly string[] = []
  #outbound: Link | undefined
  #inbound: Link | undefined
  #backoffMs = FIRST_BACKOFF_MS
  #dialNotBefore = 0
  /** The address that was dialed last. */
  dialedAt = ''
  /** The addresses and reasons of recent failed dials, at most MAX_ADDRESSES. */
  #problems: readonly string[] = []
  /** The failure of the last dial, if no server answered. */
  #failure: { readonly reason: string; readonly atMs: number; readonly code?: RefusalCode } | undefined

  constructor(id: NodeId, ownId: NodeId, dialChannel: Dial, ownerOf: OwnerOfDialed) {
    this.id = id
    this.#ownId = ownId
    this.#dialChannel = dialChannel
    this.#ownerOf = ownerOf
  }

  /** Whether the peer has no address and no link. */
  get forgettable(): boolean {
    return this.#addresses.length === 0 && this.#outbound === undefined && this.#inbound === undefined
  }

  /** The addresses that the cluster has recorded for this server, the likeliest first. */
  get addresses(): readonly string[] {
    return this.#addresses
  }

  /** The role that the peer declared in its handshake; undefined if no link is open. */
  get role(): LinkRole | undefined {
    return this.#openLink()?.theirs?.role
  }

  get state(): PeerLink {
    const link = { id: this.id, address: this.dialedAt, connected: this.#openLink() !== undefined }
    if (link.connected || this.#failure === undefined) return link
    const { atMs, ...why } = this.#failure
    return { ...link, failure: { ...why, agoMs: Math.round(monotonicMs() - atMs) } }
  }

  /** The protocol version of the link, or the newest while there is no link. */
  get version(): number {
    return this.#openLink()?.version ?? NEWEST_PROTOCOL
  }

  setAddress(address: string): void {
    // Keep the known addresses when a new one is added, because reports of addresses can arrive out of order.
    if (this.#addresses.includes(address)) return
    // Abort a pending dial, because a dial to the old address may hang. An open link is kept, because its handshake has
    // proved that it leads to this peer. Abort before changing the list of addresses, so that the new address is tried
    // next.
    if (this.#outbound?.open === false) this.#outbound.close('the address changed')
    this.#addresses = [address, ...this.#addresses].slice(0, MAX_ADDRESSES)
    this.#backoffMs = FIRST_BACKOFF_MS
    this.#dialNotBefore = 0
  }

  /**
   * Whether the last dial failed for a reason that has not been seen recently at that address. Reasons are remembered
   * per address, because the addresses are tried in turn.
   */
  isNews(reason: string): boolean {
    const problem = `${this.dialedAt}: ${reason}`
    if (this.#problems.includes(problem)) return false
    this.#problems = [problem, ...this.#problems].slice(0, MAX_ADDRESSES)
    return true
  }

  /** Sends a message that is already encoded for the protocol version `this.version`. */
  send(bytes: Uint8Array, tail?: Uint8Array): void {
    const link = this.#openLink() ?? this.#outbound ?? this.#dial()
    link?.sendBytes(bytes, tail)
  }

  /** Dials, unless there is a link or one is being made. */
  connect(): void {
    if (this.#openLink() === undefined && this.#outbound === undefined) this.#dial()
  }

  isSending(tail: Uint8Array): boolean {
    return this.#openLink()?.isSending(tail) ?? false
  }

  close(reason: string, code: number): void {
    this.#addresses = []
    this.unlink(reason, code)
  }

  /** Closes the links, and keeps the addresses. */
  unlink(reason: string, code: number): void {
    this.#outbound?.close(reason, code)
    this.#inbound?.close(reason, code)
  }

  /** Closes the links on which the peer has presented no certificate. The next dial will require a certificate. */
  closeUnproved(reason: string, code: number): void {
    for (const link of [this.#outbound, this.#inbound]) if (link?.peer === undefined) link?.close(reason, code)
  }

  /** Called when a link to this peer has completed its handshake. */
  onOpen(link: Link): void {
    const previous = link.dialed ? this.#outbound : this.#inbound
    if (link.dialed) this.#outbound = link
    else this.#inbound = link
    this.#backoffMs = FIRST_BACKOFF_MS
    this.#problems = []
    this.#failure = undefined
    if (previous !== undefined && previous !== link) previous.close('replaced by a newer connection')
    const outbound = this.#outbound
    const inbound = this.#inbound
    if (outbound?.open === true && inbound?.open === true) this.#resolveTwo(link, outbound, inbound)
    // Messages that were queued for the unfinished outbound link can be sent on the new inbound link instead.
    else if (!link.dialed && outbound !== undefined) link.sendPending(outbound.takePending())
  }

  onClose(link: Link, reason: string, refusal?: Refusal): void {
    if (link === this.#inbound) this.#inbound = undefined
    if (link !== this.#outbound) return
    this.#outbound = undefined
    // The peer did not answer at this address.
    if (link.theirs === undefined) {
      this.#failure = { reason, atMs: monotonicMs(), ...(refusal && { code: refusal.code }) }
      this.#lookElsewhere()
    }
    const jitter = 0.5 + systemRandom()
    this.#dialNotBefore = monotonicMs() + this.#backoffMs * jitter
    this.#backoffMs = backoffMs(1, this.#backoffMs, MAX_BACKOFF_MS)
  }

  #openLink(): Link | undefined {
    const outbound = this.#outbound?.open === true ? this.#outbound : undefined
    const inbound = this.#inbound?.open === true ? this.#inbound : undefined
    // If both links are open, both ends choose the same link.
    return this.#keepsOutbound ? (outbound ?? inbound) : (inbound ?? outbound)
  }

  get #keepsOutbound(): boolean {
    return this.#ownId < this.id
  }

  #resolveTwo(newest: Link, outbound: Link, inbound: Link): void {
    // If the two links lead to different processes, the peer has restarted, and the older link leads to the exited
    // process.
    if (outbound.theirs?.incarnation !== inbound.theirs?.incarnation) {
      const stale = newest === outbound ? inbound : outbound
      stale.close('replaced by a newer process')
    } else if (!this.#keepsOutbound) {
      // The unwanted one of two duplicate links is closed by the end that dialed it. The other end continues to read
      // from that link until the link closes, so no message is lost.
      outbound.drain('duplicate connection: both ends connected at the same time')
    }
  }

  #lookElsewhere(): void {
    this.#addresses = [...this.#addresses.slice(1), ...this.#addresses.slice(0, 1)]
  }

  #dial(): Link | undefined {
    const [address] = this.#addresses
    if (address === undefined || monotonicMs() < this.#dialNotBefore) return undefined
    this.dialedAt = address
    try {
      this.#outbound = new Link(this.#dialChannel(address), true, this.#ownerOf(this), DIAL_QUEUE_BYTES)
    } catch {
      // The address is invalid. The configuration that contains it must be changed.
      this.#lookElsewhere()
      this.#dialNotBefore = monotonicMs() + MAX_BACKOFF_MS
    }
    return this.#outbound
  }
}
