// A link is one connection between two processes. It handles the hello, the heartbeat, the conversion between frames
// and messages, and the reasons for closing the connection. Both ends use this class.
import {
  asKnownOnClientLink,
  commonVersion,
  DecodeError,
  decodeClientMessage,
  encodeClientMessage,
  encodeRequestsHead,
  FRAGMENT_BYTES,
  isFragment,
  MAX_SEND_QUEUE_BYTES,
  NEWEST_PROTOCOL,
  Reassembly,
  type ClusterId,
  type LinkKind,
  type Message,
} from '@coppice/protocol'
import { Arrivals } from './arrivals.ts'
import type { Channel } from './channel.ts'
import {
  CLOSE_GOING_AWAY,
  CLOSE_MALFORMED,
  CLOSE_NORMAL,
  CLOSE_NOT_BINARY,
  CLOSE_POLICY,
  CLOSE_TOO_SLOW,
} from './close-codes.ts'
import { ClusterAgreement } from './cluster-agreement.ts'
import {
  FIRST_TRANSPORT_KIND,
  FRAME_HELLO,
  FRAME_INTERVAL,
  FRAME_PING,
  FRAME_PROGRESS,
  FRAME_REFUSED,
  frameOf,
  FRAMING,
} from './framing.ts'
import { joinHeartbeat, leaveHeartbeat } from './heartbeat.ts'
import { KeepAlive } from './keep-alive.ts'
import { headerLength, speakerIn, type GroupAddress } from './group-frames.ts'
import {
  certificateRefusal,
  decodeHello,
  decodeRefusal,
  encodeHello,
  encodeRefusal,
  linkKindOf,
  refusalOf,
  type Hello,
  type Refusal,
} from './hello.ts'
import { joined } from '../../process/concat-bytes.ts'
import { nodeText } from '../../process/node-bytes.ts'
import type { UploadPorts, Uploads } from './receive-budget.ts'
import type { SendBudget } from './send-budget.ts'
import { SendQueue } from './send-queue.ts'
import type { CertificateName } from '../tls/certificate-name.ts'
import { clearTimeout, monotonicMs, setTimeout } from '../../process/time/timers.ts'

export interface LinkOwner {
  /**
   * True if a client connects through a relay. The link's certificate then belongs to the relay, not to the target
   * server. The relay has itself verified the target server's certificate.
   */
  readonly isRelayed?: boolean
  /** A server passes `decodeMessage`. The default leaves the messages between servers out of a client's bundle. */
  readonly decode?: typeof decodeClientMessage
  /** A server passes `encodeMessage`, for the same reason. */
  readonly encode?: typeof encodeClientMessage
  /** A server passes `asKnownBy`. */
  readonly convert?: typeof asKnownOnClientLink
  /**
   * Returns the hello (the handshake message) that this end would send now. `theirs` is the other end's hello, if that
   * has arrived.
   */
  hello(theirs?: Hello): Hello
  /** Lets the owner refuse the other end for reasons beyond those in hello.ts. */
  refuse(theirs: Hello): Refusal | undefined
  /** K2: whether the handshake may wait in the server's queue of connections for longer than usual. */
  isPatient?(): boolean
  onOpen(link: Link): void
  /**
   * Called for each received message. `speaker` is the additional group on whose behalf a server sent the message. It
   * is undefined for the group that the sender gave in its handshake.
   */
  onMessage(link: Link, message: Message, speaker: GroupAddress | undefined): void
  /** Called repeatedly while a slow message makes progress in either direction. */
  onProgress?(link: Link): void
  /** Called once. `refusal` is set if one end refused the hello of the other. */
  onClose(link: Link, reason: string, refusal: Refusal | undefined): void
  /** Called when the other end sends its cluster id, if this end does not know its own cluster id yet. */
  onClusterId?(clusterId: ClusterId): void
}

/** A received message and the group on whose behalf it was sent. */
interface Received {
  readonly message: Message
  readonly speaker: GroupAddress | undefined
}

/**
 * After a link starts to close, its socket is destroyed unless the other end confirms the close within this many ms.
 */
const CLOSE_TIMEOUT_MS = 1_000

export class Link {
  /** Whether this end opened the connection. */
  readonly dialed: boolean
  /** The other end's hello (handshake message), once this end has accepted it. */
  theirs: Hello | undefined
  /**
   * The highest protocol version that both ends support. Until the other end's handshake arrives, the value is the
   * newest version.
   */
  version = NEWEST_PROTOCOL
  readonly #channel: Channel
  readonly #owner: LinkOwner
  readonly #reassembly = new Reassembly(FRAMING)
  readonly #cluster = new ClusterAgreement()
  /** The cluster id that this end sent last, in its hello or in a ping. */
  #announced: ClusterId = ''
  readonly #pendingLimit: number
  readonly #queue: SendQueue
  /** Set for a server's link to a client in another process. */
  #uploads: Uploads | undefined
  #cancelCut: (() => void) | undefined
  #kind: LinkKind | undefined
  #acceptsGroups = false
  #state: 'hello' | 'open' | 'draining' | 'closed' = 'hello'
  #pending: Uint8Array[] = []
  #pendingBytes = 0
  readonly #arrivals = new Arrivals(() => {
    this.sendProgress()
    this.#onProgress()
  })
  /** The number of times that a slow message has made progress. */
  progress = 0
  /** Whether a large message has arrived since this end last sent a message. */
  owesAnswer = false
  readonly #keepAlive = new KeepAlive()
  /** Bytes of all frames received, fragments of an unfinished message included. */
  receivedBytes = 0
  /** The progress of the channel's handshake slot at the last beat. */
  #slotProgress = 0
  #failure = ''
  /** @internal Whether the channel has ended without an error. It is set before the owner's `onClose` is called. */
  hasPeerLeft = false
  #isRefused = false

  /**
   * `pendingLimit` bounds the bytes of messages that are queued before the link opens. Further messages are dropped.
   */
  constructor(channel: Channel, dialed: boolean, owner: LinkOwner, pendingLimit = MAX_SEND_QUEUE_BYTES) {
    this.#channel = channel
    this.#owner = owner
    this.#pendingLimit = pendingLimit
    this.dialed = dialed
    this.#queue = new SendQueue(channel, () =>
      this.close('the peer does not read the data that is sent to it', CLOSE_TOO_SLOW),
    )
    channel.owner = {
      onOpen: () => {
        if (this.#state === 'hello') this.#sendHello({ ...owner.hello(), trusts: channel.trusts })
      },
      onFrame: this.#onFrame,
      onRead: (isPartial) => this.#arrivals.onBytes(isPartial || this.#reassembly.isPartial),
      onDrain: this.#queue.onTaken,
      onError: (reason, refused = false) => {
        this.#failure ||= reason
        this.#isRefused ||= refused
      },
      onClose: (code, reason) => this.#onChannelClose(code, reason),
    }
    joinHeartbeat(this)
  }

  /** Makes a client's link count against the budgets of this process. `budget` is the one for its send queue. */
  shareBudget(budget: SendBudget, newUploads: (ports: UploadPorts) => Uploads): void {
    this.#queue.budget = budget
    if (this.isLocal) return
    this.#uploads = newUploads({
      setBlocked: (isBlocked) => this.#channel.setBlocked?.(isBlocked),
      replay: (frame) => this.#onFrame(frame, true),
      close: (reason) => this.close(reason, CLOSE_TOO_SLOW),
    })
  }

  get open(): boolean {
    return this.#state === 'open'
  }

  /** K2: whether the link waits to open in a queue that is not stuck. No timeout counts that time. */
  get isQueued(): boolean {
    return this.#state === 'hello' && this.#channel.slot?.progress !== undefined && !this.#keepAlive.isOverdue
  }

  /** Whether the link is encrypted. */
  get secure(): boolean {
    return this.#channel.secure === true
  }

  /** Whether the other end is in this process. */
  get isLocal(): boolean {
    return this.#channel.isLocal === true
  }

  /** @internal Whether a server has opened this accepted link, for itself or for one of its callers. */
  get isFromServer(): boolean {
    return this.isLocal || this.#channel.isFromServer === true
  }

  /** The name in the verified certificate of the other end. */
  get peer(): CertificateName | undefined {
    return this.#channel.peer
  }

  /**
   * Marks the link as authenticated. At the connection limit, only unauthenticated links are evicted to make room for
   * new connections.
   */
  admit(): void {
    this.#channel.admit?.()
    this.#uploads?.onVerified()
    if (this.theirs?.role !== 'client') this.#channel.prioritize?.()
  }

  get queuedBytes(): number {
    return this.#pendingBytes + this.#queue.queuedBytes
  }

  /**
   * Sends a message, converted to the other end's protocol version. The message is dropped if that version does not
   * know this kind of message.
   */
  send(message: Message): void {
    const known = (this.#owner.convert ?? asKnownOnClientLink)(message, this.version)
    if (known?.kind === 'requests' && known.ops.end - known.ops.start > FRAGMENT_BYTES)
      this.sendBytes(encodeRequestsHead(known), known.ops.buffer.subarray(known.ops.start, known.ops.end))
    else if (known !== undefined) this.sendBytes(this.#encode(known))
    if (known?.kind === 'watch') this.#keepAlive.onWatch(known.stream)
  }

  /**
   * Sends a message that was encoded for `version` (see `SendQueue.send`). The message is queued until the link is
   * open, and dropped if the link is closed.
   */
  sendBytes(bytes: Uint8Array, tail?: Uint8Array): void {
    if (this.#state === 'open') {
      if (!this.#cluster.settled && !this.#maySend()) return
      this.owesAnswer = false
      this.#keepAlive.onMessageSent()
      return this.#queue.send(bytes, tail)
    }
    if (this.#state !== 'hello') return
    const length = bytes.length + (tail?.length ?? 0)
    if (this.#pendingBytes + length > this.#pendingLimit) return
    this.#pending.push(tail === undefined ? bytes : joined(bytes, tail))
    this.#pendingBytes += length
  }

  /** Whether a large message with this same trailing payload (compared by identity) is still being sent. */
  isSending(tail: Uint8Array): boolean {
    return this.#queue.isSending(tail)
  }

  /**
   * Sends the messages that were queued before this link opened. Those messages were encoded for the newest protocol
   * version, and are converted if the other end is older.
   */
  sendPending(pending: readonly Uint8Array[]): void {
    for (const bytes of pending) {
      if (this.version === NEWEST_PROTOCOL) this.sendBytes(bytes)
      else this.#sendAsKnown(bytes)
    }
  }

  #encode(message: Message): Uint8Array {
    return (this.#owner.encode ?? encodeClientMessage)(message, nodeText)
  }

  #sendAsKnown(bytes: Uint8Array): void {
    const length = headerLength(bytes)
    const known = (this.#owner.convert ?? asKnownOnClientLink)(this.#decodeBody(bytes.subarray(length)), this.version)
    if (known !== undefined) this.sendBytes(joined(bytes.subarray(0, length), this.#encode(known)))
  }

  /** Removes and returns the messages that wait for the link to open. */
  takePending(): Uint8Array[] {
    const pending = this.#pending
    this.#pending = []
    this.#pendingBytes = 0
    return pending
  }

  close(reason: string, code = CLOSE_NORMAL): void {
    this.#finish(reason, undefined, code)
  }

  /** Stops sending, but continues to receive until the other end closes too. */
  drain(reason: string): void {
    if (this.#state !== 'open') return this.close(reason)
    this.#state = 'draining'
    this.#failure = reason
    this.#endChannel(reason, CLOSE_NORMAL)
  }

  onBeat(elapsedMs: number): void {
    this.#uploads?.check(monotonicMs())
    const keepAlive = this.#keepAlive
    const slotProgress = this.#channel.slot?.progress ?? 0
    if (this.#channel.isBehind === true || slotProgress > this.#slotProgress) keepAlive.onReceived(false)
    this.#slotProgress = slotProgress
    keepAlive.isPatient = this.#state === 'hello' && this.#owner.isPatient?.() === true
    // A handshake gets no more time by trickling in.
    keepAlive.onBeat(elapsedMs, this.#arrivals.onBeat(this.#channel.socketBytes) && this.#state !== 'hello')
    if (keepAlive.isDead && this.#channel.detectsSilence !== true) {
      const problem = this.#state === 'open' ? 'nothing received for' : 'no handshake within'
      const reason = `${problem} ${keepAlive.timeoutMs / 1_000} s`
      this.#finish(reason, undefined, this.#state === 'open' ? CLOSE_GOING_AWAY : CLOSE_MALFORMED)
    } else if (this.#state === 'open' && (keepAlive.isPingDue || this.#hasNewClusterId)) {
      this.#sendPing(this.#ownClusterId)
    }
  }

  /** Tells the other end that its message is still under way. */
  sendProgress(): void {
    if (this.open) this.#queue.frame(Uint8Array.of(FRAME_PROGRESS))
  }

  #onProgress(): void {
    this.progress++
    if (this.open) this.#owner.onProgress?.(this)
  }

  /** A cluster id never changes once it is known, and building a hello costs more than the rest of a ping. */
  get #ownClusterId(): ClusterId {
    return this.#announced || this.#owner.hello().clusterId
  }

  get #hasNewClusterId(): boolean {
    return this.#announced === '' && this.#owner.hello().clusterId !== ''
  }

  #sendHello(hello: Hello): void {
    this.#announced = hello.clusterId
    // An open cluster needs no token, and a secured one refuses a connection without TLS in any case.
    this.#queue.frame(encodeHello(this.#channel.isPlaintext === true ? { ...hello, token: '' } : hello))
  }

  #sendPing(clusterId: ClusterId): void {
    this.#announced = clusterId
    const keepAlive = this.#keepAlive
    if (keepAlive.onPingSent()) this.#queue.frame(Uint8Array.of(FRAME_INTERVAL, keepAlive.watchPingMs / 1_000))
    this.#queue.frame(frameOf(FRAME_PING, nodeText.encode(clusterId)))
  }

  /**
   * Whether a message may be sent; false if the two ends belong to different clusters. If this end has learned its
   * cluster id since the handshake, the method first sends the id in a ping. If the ids differ, that ping makes the
   * other end close the link.
   */
  #maySend(): boolean {
    const own = this.#owner.hello().clusterId
    if (own !== this.#announced) this.#sendPing(own)
    return this.#cluster.mismatch(own) === undefined
  }

  /** Whether a received message may be delivered, given the cluster ids of the two ends. If not, the link is closed. */
  #mayDeliver(message: Message): boolean {
    const own = this.#owner.hello().clusterId
    const isRequest = this.theirs!.role === 'client'
    const problem = this.#cluster.mismatch(own) ?? (isRequest ? this.#cluster.rejection(own, message) : undefined)
    if (problem !== undefined) this.close(problem, CLOSE_POLICY)
    return problem === undefined
  }

  readonly #onFrame = (frame: Uint8Array, isBinary: boolean): void => {
    if (this.#state === 'closed') return
    this.#arrivals.onFrame()
    this.#keepAlive.onReceived(frame[0] === FRAME_PING)
    if (!isBinary) return this.close('text frame; only binary frames are supported', CLOSE_NOT_BINARY)
    if (this.#uploads?.accept(frame) === false) return
    this.receivedBytes += frame.length
    let received: Received | undefined
    try {
      received = this.#messageOf(frame)
    } catch (error) {
      // Only a decoding error is the other end's fault. Any other error is a bug here, and is rethrown to stop this
      // process.
      if (!(error instanceof DecodeError)) throw error
      return this.close(`bad frame: ${error.message}`, CLOSE_MALFORMED)
    }
    if (received === undefined || !(this.#cluster.settled || this.#mayDeliver(received.message))) return
    if (received.message.kind === 'watch') this.#keepAlive.onWatch(received.message.stream)
    this.#owner.onMessage(this, received.message, received.speaker)
  }

  #messageOf(frame: Uint8Array): Received | undefined {
    const kind = frame[0]
    if (kind === undefined) throw new DecodeError('empty frame')
    if (this.#state === 'hello') {
      this.#onHandshake(kind, frame.subarray(1))
      return undefined
    }
    if (kind < FIRST_TRANSPORT_KIND) return this.#decode(frame)
    if (isFragment(kind)) {
      const whole = this.#reassembly.add(frame)
      this.#arrivals.onBytes(whole === undefined)
      if (whole === undefined) return undefined
      this.owesAnswer = true
      this.#uploads?.release(whole.length)
      return this.#decode(whole)
    }
    if (kind === FRAME_PING) this.#onPing(nodeText.decode(frame.subarray(1)))
    else if (kind === FRAME_PROGRESS) this.#onProgress()
    else if (kind === FRAME_INTERVAL && this.#keepAlive.end === 'client' && frame[1]! > 0)
      this.#keepAlive.watchPingMs = 1_000 * frame[1]!
    else throw new DecodeError(`unexpected frame of kind ${kind} after the handshake`)
    return undefined
  }

  #decode(bytes: Uint8Array): Received {
    // Only servers send group headers. On a client's link, the first byte of such a header is rejected as an unknown
    // message kind.
    const length = this.#acceptsGroups ? headerLength(bytes) : 0
    const message = this.#decodeBody(length === 0 ? bytes : bytes.subarray(length))
    const speaker = length === 0 ? undefined : speakerIn(bytes, length)
    if ((this.#owner.convert ?? asKnownOnClientLink)(message, this.version) === message) return { message, speaker }
    throw new DecodeError(
      `this form of ${message.kind} requires a later protocol version than the negotiated version ${this.version}`,
    )
  }

  #decodeBody(bytes: Uint8Array): Message {
    return (this.#owner.decode ?? decodeClientMessage)(bytes, this.#kind!, nodeText)
  }

  #onHandshake(kind: number, body: Uint8Array): void {
    if (kind === FRAME_REFUSED && this.dialed) {
      const refusal = decodeRefusal(body)
      return this.#finish(refusal.reason, refusal, CLOSE_NORMAL)
    }
    if (kind !== FRAME_HELLO) throw new DecodeError('the first frame must be the handshake')
    const theirs = decodeHello(body)
    const own = this.#owner.hello(theirs)
    const linkKind = linkKindOf(own.role, theirs.role)
    const refusal =
      refusalOf(own, theirs) ??
      certificateRefusal(this.#owner.isRelayed === true ? undefined : this.peer, theirs) ??
      this.#owner.refuse(theirs)
    if (refusal !== undefined || linkKind === undefined) return this.#refuseHello(refusal ?? CLIENT_REFUSAL)
    this.theirs = theirs
    this.#cluster.theirs = theirs.clusterId
    this.#kind = linkKind
    this.version = commonVersion(own.speaks, theirs.speaks)
    this.#acceptsGroups = own.role !== 'client' && theirs.role !== 'client'
    if (own.role === 'client' || theirs.role === 'client')
      this.#keepAlive.end = own.role === 'client' ? 'client' : 'server'
    this.#state = 'open'
    if (!this.dialed) this.#sendHello(own)
    if (own.clusterId === '' && theirs.clusterId !== '') this.#owner.onClusterId?.(theirs.clusterId)
    this.#owner.onOpen(this)
    this.sendPending(this.takePending())
  }

  #refuseHello(refusal: Refusal): void {
    if (!this.dialed) this.#queue.frame(encodeRefusal(refusal))
    this.#finish(refusal.reason, refusal, CLOSE_POLICY)
  }

  // Handles the cluster id in a ping. Either end may learn its cluster id only after the handshake, so the two ids are
  // compared again here.
  #onPing(clusterId: ClusterId): void {
    if (clusterId === '') return
    this.#cluster.theirs = clusterId
    const own = this.#ownClusterId
    if (own === '') this.#owner.onClusterId?.(clusterId)
    const problem = this.#cluster.mismatch(own)
    if (problem !== undefined) this.close(problem, CLOSE_POLICY)
  }

  #onChannelClose(code: number, reason: string): void {
    this.#cancelCut?.()
    this.hasPeerLeft = this.#state !== 'closed' && this.#failure === ''
    const why = this.#failure || reason || `connection closed (${code})`
    this.#finish(why, this.#isRefused ? { code: 'NOT_PROVED', reason: why } : undefined, CLOSE_NORMAL)
  }

  #finish(reason: string, refusal: Refusal | undefined, code: number): void {
    if (this.#state === 'closed') return
    this.#state = 'closed'
    leaveHeartbeat(this)
    this.#keepAlive.onClosed()
    this.#reassembly.clear()
    this.#uploads?.end()
    this.takePending()
    this.#endChannel(reason, code)
    this.#owner.onClose(this, reason, refusal)
  }

  #endChannel(reason: string, code: number): void {
    this.#queue.end()
    this.#cancelCut?.()
    const cut = setTimeout(() => this.#channel.cut(), CLOSE_TIMEOUT_MS).unref()
    this.#cancelCut = () => clearTimeout(cut)
    this.#channel.close(code, reason)
  }
}

const CLIENT_REFUSAL: Refusal = { code: 'BAD_HELLO', reason: 'a client cannot connect to another client' }
