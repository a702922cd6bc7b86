// One connection between two servers that carries many channels (PROTOCOL 10). Each channel has an ordinary client link,
// with its own handshake and token, so the accepting server authorizes and audits it like any other client.
//
// A frame is `body · u32 channel · u8 kind`. The body comes first, because the layer below decides by the first byte
// whether a frame must be copied.
import { DecodeError, EMPTY_BYTES, readU32, writeU32 } from '@coppice/protocol'
import type { Channel } from '../link/channel.ts'
import { CLOSE_GOING_AWAY, CLOSE_MALFORMED, CLOSE_NORMAL, shortReason } from '../link/close-codes.ts'
import { joinHeartbeat, leaveHeartbeat } from '../link/heartbeat.ts'
import { joined } from '../../process/concat-bytes.ts'
import { nodeText, uninitialized } from '../../process/node-bytes.ts'
import { clearTimeout, monotonicMs, setTimeout, type Timer } from '../../process/time/timers.ts'
import { afterTurn } from '../../process/time/turn.ts'
import type { Recertification } from '../tls/recertification.ts'
import { BulkWindow } from './bulk-window.ts'
import { TunnelChannel, type ChannelCarrier } from './tunnel-channel.ts'

const Kind = {
  /** The body is a frame of the channel's link. */
  DATA: 0,
  /** Opens a channel on which only the token grants rights. */
  OPEN_FOR_CALLER: 1,
  /** Opens a channel that presents the certificate of the dialing server. */
  OPEN_AS_SERVER: 2,
  /** The body is `u32 close code · reason`. */
  CLOSE: 3,
  /** The body is the u32 number of further bytes that the channel may send. */
  CREDIT: 4,
  /** Names the channel of the large frame that follows, so that its link sees progress on a slow network. */
  ANNOUNCE: 5,
  PING: 6,
  /** The other end answers with ECHO, which shows that it has read all earlier frames. */
  PROBE: 7,
  ECHO: 8,
  /** The body shows the sender's renewed certificate. */
  CERTIFICATE: 9,
} as const

const TRAILER_BYTES = 5
const ANNOUNCED_FROM_BYTES = 4 * 1024
/** A channel with this much to send waits for the window of bulk data. Other channels overtake it. */
const BULK_FROM_BYTES = 16 * 1024
/** Channels wait, and take turns, while the socket has buffered this much. */
const SOCKET_WINDOW_BYTES = 256 * 1024
const PING_MS = 1_000
/** The silence after which an end closes the tunnel, in ms. A client and a server have the same timeouts on a link. */
const SILENCE_MS = { dialed: 3_000, accepted: 30_000 }
/** The socket is destroyed unless the other end confirms a close within this many ms. */
const CLOSE_TIMEOUT_MS = 1_000

interface TunnelOwner {
  /** Receives the channels that the other end opens. Only the accepting end has it. */
  readonly onChannel?: (channel: Channel) => void
  /** Keeps the tunnel open through a rotation of the CA, at whose end all its callers would otherwise reconnect at once. */
  readonly recertification?: Recertification
  /** Called once, before the channels are closed. */
  readonly onEnded: () => void
}

export class Tunnel implements ChannelCarrier {
  readonly #socket: Channel
  readonly #owner: TunnelOwner
  readonly #isDialed: boolean
  readonly #channels = new Map<number, TunnelChannel>()
  /** The channels that may have something to send, in the order of their turns. */
  readonly #ready = new Set<TunnelChannel>()
  readonly #bulk = new BulkWindow()
  readonly #unsubscribe: (() => void) | undefined
  /** The channel whose announced frame is arriving. */
  #arriving: TunnelChannel | undefined
  #lastId = 0
  #isFlushDue = false
  #hasEnded = false
  #failure = ''
  #cutTimer: Timer | undefined
  /** For how long nothing has been received and nothing has been sent, as of the last beat. */
  #silentMs = 0
  #unusedMs = 0
  #socketBytesAtBeat = 0

  /** `socket` must be open. */
  constructor(socket: Channel, owner: TunnelOwner) {
    this.#socket = socket
    this.#owner = owner
    this.#isDialed = owner.onChannel === undefined
    socket.owner = {
      onOpen: () => undefined,
      onFrame: (frame) => this.#onFrame(frame),
      onRead: () => this.#arriving?.owner.onRead?.(true),
      onDrain: () => this.#flushSoon(),
      onError: (reason) => {
        this.#failure ||= reason
      },
      onClose: (code, reason) => {
        clearTimeout(this.#cutTimer)
        this.#end(code, this.#failure || reason)
      },
    }
    this.#unsubscribe = owner.recertification?.onRenewal((statement) =>
      this.#write(Kind.CERTIFICATE, 0, nodeText.encode(statement)),
    )
    joinHeartbeat(this)
  }

  /** Returns a new channel, which can send at once. The tunnel closes with its last channel. */
  open(asServer: boolean): Channel {
    const channel = new TunnelChannel(this, ++this.#lastId, this.#socket.peer)
    this.#channels.set(channel.id, channel)
    this.#write(asServer ? Kind.OPEN_AS_SERVER : Kind.OPEN_FOR_CALLER, channel.id)
    return channel
  }

  /** Sends the frames that have credit, and closes all channels. */
  close(code: number, reason: string): void {
    for (const channel of this.#ready) this.#giveTurn(channel)
    this.#abort(code, reason)
  }

  onBeat(elapsedMs: number): void {
    const { socketBytes = 0, isBehind = false } = this.#socket
    this.#silentMs = isBehind || socketBytes > this.#socketBytesAtBeat ? 0 : this.#silentMs + elapsedMs
    this.#socketBytesAtBeat = socketBytes
    this.#unusedMs += elapsedMs
    const timeoutMs = this.#isDialed ? SILENCE_MS.dialed : SILENCE_MS.accepted
    if (this.#silentMs >= timeoutMs) this.#abort(CLOSE_GOING_AWAY, `nothing received for ${timeoutMs / 1_000} s`)
    else if (this.#unusedMs >= PING_MS) this.#write(Kind.PING, 0)
  }

  schedule(channel: TunnelChannel): void {
    this.#ready.add(channel)
    this.#flushSoon()
  }

  sendData({ id }: TunnelChannel, frame: Uint8Array, sent: (() => void) | undefined): void {
    if (frame.length >= ANNOUNCED_FROM_BYTES) this.#write(Kind.ANNOUNCE, id)
    this.#write(Kind.DATA, id, frame, sent)
  }

  sendCredit({ id }: TunnelChannel, bytes: number): void {
    this.#write(Kind.CREDIT, id, encodeU32(bytes))
  }

  sendClose(channel: TunnelChannel, code: number, reason: string): void {
    this.#write(Kind.CLOSE, channel.id, joined(encodeU32(code), nodeText.encode(shortReason(reason))))
    this.#remove(channel, code, reason)
  }

  socketBytesOf(channel: TunnelChannel): number {
    return channel === this.#arriving ? (this.#socket.socketBytes ?? 0) : 0
  }

  #onFrame(frame: Uint8Array): void {
    if (this.#hasEnded) return
    try {
      const end = frame.length - TRAILER_BYTES
      if (end < 0) throw new DecodeError('the frame names no channel')
      this.#receive(frame.at(-1)!, readU32(frame, end), frame.subarray(0, end))
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      this.#abort(CLOSE_MALFORMED, `bad frame: ${error.message}`)
    }
  }

  #receive(kind: number, id: number, body: Uint8Array): void {
    // The channel is missing if this end has closed it while the frame was in flight.
    const channel = this.#channels.get(id)
    this.#arriving = kind === Kind.ANNOUNCE ? channel : undefined
    switch (kind) {
      case Kind.DATA:
        return channel?.onData(body)
      case Kind.OPEN_FOR_CALLER:
      case Kind.OPEN_AS_SERVER:
        return this.#accept(id, kind === Kind.OPEN_AS_SERVER)
      case Kind.CLOSE:
        return channel && this.#remove(channel, readU32(body, 0), nodeText.decode(body.subarray(4)))
      case Kind.CREDIT:
        return channel?.onCredit(readU32(body, 0))
      case Kind.CERTIFICATE:
        return this.#owner.recertification?.accept(nodeText.decode(body))
      case Kind.PROBE:
        return this.#write(Kind.ECHO, 0)
      case Kind.ECHO:
        this.#bulk.onEcho(monotonicMs())
        return this.#flushSoon()
      case Kind.ANNOUNCE:
      case Kind.PING:
        return
      default:
        throw new DecodeError(`unknown kind ${kind}`)
    }
  }

  #accept(id: number, asServer: boolean): void {
    if (this.#isDialed || this.#channels.has(id)) throw new DecodeError(`channel ${id} cannot be opened`)
    const channel = new TunnelChannel(this, id, asServer ? this.#socket.peer : undefined)
    this.#channels.set(id, channel)
    this.#owner.onChannel!(channel)
  }

  #remove(channel: TunnelChannel, code: number, reason: string): void {
    this.#channels.delete(channel.id)
    this.#ready.delete(channel)
    if (this.#arriving === channel) this.#arriving = undefined
    if (this.#isDialed && this.#channels.size === 0) this.#abort(CLOSE_NORMAL, 'the last channel has closed')
    channel.onClosed(code, reason)
  }

  #write(kind: number, id: number, body: Uint8Array = EMPTY_BYTES, sent?: () => void): void {
    const frame = uninitialized(body.length + TRAILER_BYTES)
    frame.set(body)
    writeU32(frame, body.length, id)
    frame[frame.length - 1] = kind
    this.#unusedMs = 0
    this.#flushSoon()
    this.#socket.send(frame, sent)
  }

  /** The frames of all channels in one turn take one system call. */
  #flushSoon(): void {
    if (this.#isFlushDue) return
    this.#isFlushDue = true
    this.#socket.cork()
    afterTurn(() => {
      this.#sendReady()
      this.#isFlushDue = false
      this.#socket.uncork()
    })
  }

  #sendReady(): void {
    // A channel that has more to send schedules itself again, so these loops come back to it.
    for (const channel of this.#ready) {
      if (this.#socket.bufferedBytes >= SOCKET_WINDOW_BYTES) return
      if (channel.bufferedBytes < BULK_FROM_BYTES) this.#giveTurn(channel)
    }
    for (const channel of this.#ready) {
      if (this.#socket.bufferedBytes >= SOCKET_WINDOW_BYTES || this.#bulk.isFull) return
      const bytes = this.#giveTurn(channel)
      const needsProbe = this.#bulk.onSent(monotonicMs(), bytes)
      if (needsProbe) this.#write(Kind.PROBE, 0)
    }
  }

  /** Returns the number of bytes that the channel has sent. */
  #giveTurn(channel: TunnelChannel): number {
    this.#ready.delete(channel)
    return channel.takeTurn()
  }

  #abort(code: number, reason: string): void {
    if (this.#hasEnded) return
    this.#cutTimer = setTimeout(() => this.#socket.cut(), CLOSE_TIMEOUT_MS).unref()
    this.#socket.close(code, reason)
    this.#end(code, reason)
  }

  #end(code: number, reason: string): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    leaveHeartbeat(this)
    this.#unsubscribe?.()
    this.#owner.onEnded()
    for (const channel of this.#channels.values()) this.#remove(channel, code, reason)
  }
}

function encodeU32(value: number): Uint8Array {
  const bytes = new Uint8Array(4)
  writeU32(bytes, 0, value)
  return bytes
}
