// One end of a connection inside this process. It serves as the channel of a link, without using sockets. Frames are
// copied when they are sent. Frames arrive in order in a later event loop turn, unless a partition or a pause holds
// them back.
import type { Channel, ChannelOwner } from '@coppice/runtime'

/** The interface that pipes need from their network. */
export interface PipeNetwork {
  /** Whether traffic passes from one name to the other now. */
  passes(from: string, to: string): boolean
  /** Calls `end.arrive()` soon, once the frames that were sent to that end are allowed to pass. */
  schedule(end: PipeEnd): void
  /** Connects `from` to this address. Returns the other end, or undefined if the connection fails. */
  accept(from: PipeEnd, address: string): PipeEnd | undefined
}

type Item =
  | { readonly kind: 'connect'; readonly address: string }
  | { readonly kind: 'frame'; readonly frame: Uint8Array; readonly sent: (() => void) | undefined }
  | { readonly kind: 'close'; readonly code: number; readonly reason: string }

/** The code that ws reports for a connection that ended without a close frame. */
const CLOSE_ABNORMAL = 1006

export class PipeEnd implements Channel {
  owner!: ChannelOwner
  /** Bytes sent that have not arrived. */
  bufferedBytes = 0
  /** The names of the processes at this end and at the other end. */
  readonly local: string
  readonly remote: string
  readonly #network: PipeNetwork
  #peer: PipeEnd | undefined
  #inbox: Item[] = []
  #corked = false
  #state: 'connecting' | 'open' | 'closing' | 'closed' = 'connecting'

  constructor(network: PipeNetwork, local: string, remote: string) {
    this.#network = network
    this.local = local
    this.remote = remote
  }

  /** Begins to connect; the other end comes from `accept`. */
  connect(address: string): void {
    this.#inbox.push({ kind: 'connect', address })
    this.#network.schedule(this)
  }

  /** Joins an accepted end to the one that dialed. */
  join(peer: PipeEnd): void {
    this.#peer = peer
    peer.#peer = this
    this.#state = 'open'
  }

  send(frame: Uint8Array, sent?: () => void): void {
    if (this.#state !== 'open') return
    this.bufferedBytes += frame.length
    this.#give({ kind: 'frame', frame: frame.slice(), sent })
  }

  cork(): void {
    this.#corked = true
  }

  uncork(): void {
    this.#corked = false
    this.#schedulePeer()
  }

  close(code: number, reason: string): void {
    if (this.#state === 'connecting') return this.#closed(CLOSE_ABNORMAL, '')
    if (this.#state !== 'open') return
    this.#state = 'closing'
    this.#give({ kind: 'close', code, reason })
    this.#schedulePeer()
  }

  cut(): void {
    if (this.#state === 'closed') return
    this.#give({ kind: 'close', code: CLOSE_ABNORMAL, reason: '' })
    this.#schedulePeer()
    this.#closed(CLOSE_ABNORMAL, '')
  }

  /** Delivers the frames that are waiting at this end. The network calls this only when traffic is allowed to pass. */
  arrive(): void {
    const items = this.#inbox
    this.#inbox = []
    for (let i = 0; i < items.length && this.#state !== 'closed'; i++) this.#take(items[i]!)
  }

  get waiting(): boolean {
    return this.#inbox.length > 0
  }

  #give(item: Item): void {
    const peer = this.#peer
    if (peer === undefined || peer.#state === 'closed') return
    peer.#inbox.push(item)
    if (!this.#corked) this.#network.schedule(peer)
  }

  #schedulePeer(): void {
    if (this.#peer?.waiting === true) this.#network.schedule(this.#peer)
  }

  #take(item: Item): void {
    switch (item.kind) {
      case 'connect':
        return this.#connected(this.#network.accept(this, item.address), item.address)
      case 'frame': {
        const sender = this.#peer!
        sender.bufferedBytes -= item.frame.length
        this.owner.onFrame(item.frame, true)
        item.sent?.()
        if (sender.bufferedBytes === 0 && sender.#state === 'open') sender.owner.onDrain()
        return
      }
      case 'close':
        // Confirm the close, so that the other end knows that nothing follows.
        if (this.#state === 'open') this.#give(item)
        return this.#closed(item.code, item.reason)
    }
  }

  #connected(peer: PipeEnd | undefined, address: string): void {
    if (peer === undefined) {
      this.owner.onError(`nothing listens at ${address}`)
      return this.#closed(CLOSE_ABNORMAL, '')
    }
    this.#state = 'open'
    this.owner.onOpen()
  }

  #closed(code: number, reason: string): void {
    if (this.#state === 'closed') return
    this.#state = 'closed'
    this.#inbox = []
    this.owner.onClose(code, reason)
  }
}
