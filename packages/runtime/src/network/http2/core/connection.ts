// The server side of one HTTP/2 connection (RFC 9113), without I/O: bytes and time go in, and events and bytes come
// out. It neither pushes nor follows priorities. No input makes it throw.
import { assert, type Millis, type Writer } from '@coppice/protocol'
import { excessive, FrameParser, protocolError, type FrameHandler } from './frame-parser.ts'
import { ConnectionError, DEFAULT_WINDOW_BYTES, ErrorCode, Flag, FrameType } from './frames.ts'
import { MAX_FRAME_BYTES, MAX_U31, Setting } from './frames.ts'
import { encodeHeaders, type Field } from './hpack.ts'
import * as limits from './limits.ts'
import { isPseudo, isRegular, parseHead } from './request-head.ts'
import { NO_TRAILERS, Sender, type SenderOwner } from './sender.ts'
import { ReceiveWindow, Stream, type StreamEvent } from './stream.ts'

/** The payloads of the server's own pings. */
const KEEP_ALIVE_PING = 1
const SHUTDOWN_PING = 2

const HEADERS_TOO_LARGE = encodeHeaders({ ':status': '431' })

/**
 * `announced`: the first GOAWAY is sent, and requests that were already under way are still accepted.
 * `draining`: no request is accepted, and the connection closes with its last stream.
 */
type Phase = 'open' | 'announced' | 'draining' | 'closed'

export class ServerConnection implements FrameHandler, SenderOwner {
  readonly #parser = new FrameParser(this)
  readonly #sender = new Sender(this)
  readonly #streams = new Map<number, Stream>()
  readonly #receiveWindow = new ReceiveWindow(DEFAULT_WINDOW_BYTES)
  #events: StreamEvent[] = []
  #phase: Phase = 'open'
  #allowance = limits.ANONYMOUS
  #longLived = 0
  /** The streams that the peer may open beyond its allowance. The number never shrinks. */
  #extraStreams = 0
  /** The highest ID that the peer has used. Lower IDs that are not in `#streams` are closed. */
  #highestId = 0
  /** The highest ID of a request that was answered or passed to the owner. */
  #acceptedId = 0
  #peerStreamWindow = DEFAULT_WINDOW_BYTES
  /** The overhead that the peer may still cause, in frames. */
  #credit = limits.ANONYMOUS.maxOverhead
  #receivedAt: Millis
  #pingedAt: Millis | undefined
  #announcedAt: Millis = 0

  constructor(now: Millis, isAuthenticated: boolean) {
    this.#receivedAt = now
    this.#allow(isAuthenticated ? limits.AUTHENTICATED : limits.ANONYMOUS)
  }

  /** Whether the connection has ended. The owner then flushes once more, and closes the socket. */
  get isClosed(): boolean {
    return this.#phase === 'closed'
  }

  get hasOutput(): boolean {
    return this.#sender.hasOutput
  }

  /** The streams that the peer may have beyond its allowance, because so many have been long-lived. */
  get extraStreams(): number {
    return this.#extraStreams
  }

  get maxHeaderBlockBytes(): number {
    return this.#allowance.maxHeaderBlockBytes
  }

  /** Returns the events since the last call. Any other method may add events. */
  takeEvents(): readonly StreamEvent[] {
    const events = this.#events
    this.#events = []
    return events
  }

  /** `chunk` must not be modified afterwards, because events refer to it. */
  receive(now: Millis, chunk: Uint8Array): void {
    if (this.isClosed) return
    this.#earn(((now - this.#receivedAt) * limits.OVERHEAD_PER_SECOND) / 1_000)
    this.#receivedAt = now
    this.#pingedAt = undefined
    try {
      this.#parser.push(chunk)
      if (this.#sender.controlBytes > this.#allowance.maxUnsentControlBytes) throw excessive('the client does not read')
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error
      this.close(error.code, error.message)
    }
  }

  /** Reports that the peer is receiving. A ping may wait behind a download, so its timeout starts again. */
  onPeerAlive(now: Millis): void {
    if (this.#pingedAt !== undefined) this.#pingedAt = now
  }

  /** Must be called about once a second. */
  tick(now: Millis): void {
    if (this.#phase === 'announced' && now - this.#announcedAt >= limits.GOAWAY_ROUND_TRIP_MS) this.#stopAccepting()
    this.#closeIfDrained()
    if (this.isClosed || now - this.#receivedAt < limits.PING_AFTER_MS) return
    if (this.#pingedAt === undefined) {
      this.#pingedAt = now
      this.#sender.control(FrameType.PING, 0, 0, [0, KEEP_ALIVE_PING])
    } else if (now - this.#pingedAt >= limits.PING_TIMEOUT_MS)
      this.close(ErrorCode.NO_ERROR, 'the client does not answer pings')
  }

  /** Appends the frames that may be sent now, and stops when `out` has about `maxBytes`. */
  flush(out: Writer, maxBytes: number): void {
    this.#earn(this.#sender.flush(out, maxBytes) * limits.OVERHEAD_PER_SENT_FRAME)
    this.#closeIfDrained()
  }

  /** Raises the limits to those of an authenticated peer. */
  authenticate(): void {
    if (this.#allowance !== limits.AUTHENTICATED && !this.isClosed) this.#allow(limits.AUTHENTICATED)
  }

  // The methods that take a stream's ID do nothing if that stream is closed. They do not copy their bytes.

  /** Makes room for another stream. A call that the client has queued behind long-lived ones would never be sent. */
  markLongLived(id: number): void {
    const stream = this.#streams.get(id)
    if (stream === undefined || stream.isLongLived) return
    stream.isLongLived = true
    this.#longLived++
    // An anonymous peer has fewer streams than one step.
    if (this.#longLived < this.#extraStreams + limits.STREAMS_STEP) return
    this.#extraStreams += limits.STREAMS_STEP
    this.#earn(limits.STREAMS_STEP * limits.OVERHEAD_PER_SENT_FRAME)
    this.#sender.settings([[Setting.MAX_CONCURRENT_STREAMS, this.#allowance.maxStreams + this.#extraStreams]])
  }

  /** Sends a short informational response, such as 100 Continue. It must come before `respond`. */
  inform(id: number, headers: Uint8Array): void {
    if (this.#streams.has(id)) this.#sender.controlBlock(id, headers, false)
  }

  /** Sends the header block of a response that has data. */
  respond(id: number, headers: Uint8Array): void {
    const stream = this.#streams.get(id)
    if (stream === undefined) return
    stream.headers = headers
    this.#sender.schedule(stream)
  }

  send(id: number, data: Uint8Array): void {
    const stream = this.#streams.get(id)
    if (stream === undefined) return
    assert(data.length > 0 && stream.lastBlock === undefined, 'data must not be empty or follow the end of a response')
    stream.chunks.push(data)
    if (stream.headers === undefined) this.#sender.schedule(stream)
  }

  /** Ends a response with its trailers, or with its only header block. */
  finish(id: number, block: Uint8Array): void {
    const stream = this.#streams.get(id)
    if (stream === undefined) return
    stream.lastBlock = block
    if (stream.headers === undefined) this.#sender.schedule(stream)
  }

  /** Ends a response without trailers. */
  end(id: number): void {
    this.finish(id, NO_TRAILERS)
  }

  reset(id: number, code: number): void {
    const stream = this.#streams.get(id)
    if (stream === undefined) return
    this.#sender.control(FrameType.RST_STREAM, 0, id, [code])
    this.#remove(stream)
  }

  /** Lets the peer send as many bytes again. The bytes of a stream that closes are released by themselves. */
  release(id: number, bytes: number): void {
    const stream = this.#streams.get(id)
    if (stream === undefined) return
    assert(bytes <= stream.heldBytes, 'more bytes were released than received')
    stream.heldBytes -= bytes
    this.#replenish(0, this.#receiveWindow, bytes)
    if (!stream.isRequestComplete) this.#replenish(id, stream.receiveWindow, bytes)
  }

  /** Begins the graceful shutdown of RFC 9113, section 6.8. A ping tells when the peer has seen the first GOAWAY. */
  shutDown(now: Millis, reason: string): void {
    if (this.#phase !== 'open') return
    this.#phase = 'announced'
    this.#announcedAt = now
    this.#sender.control(FrameType.GOAWAY, 0, 0, [MAX_U31, ErrorCode.NO_ERROR], reason)
    this.#sender.control(FrameType.PING, 0, 0, [0, SHUTDOWN_PING])
  }

  /** Ends the connection and all its streams at once. */
  close(code: number, reason: string): void {
    if (this.isClosed) return
    this.#phase = 'closed'
    for (const stream of this.#streams.values()) this.#remove(stream)
    this.#sender.control(FrameType.GOAWAY, 0, 0, [this.#acceptedId, code], reason)
  }

  onHeaders(id: number, fields: readonly Field[], endStream: boolean): void {
    if (id % 2 === 0) throw protocolError(`a client cannot open stream ${id}`)
    if (id <= this.#highestId) return this.#onTrailers(id, fields, endStream)
    this.#highestId = id
    if (this.#phase === 'draining' || this.#streams.size >= this.#allowance.maxStreams + this.#extraStreams)
      return this.#streamError(id, ErrorCode.REFUSED_STREAM)
    let size = 0
    for (const field of fields) size += field.size
    if (size > limits.MAX_HEADER_BYTES) return this.#refuseHeaders(id, endStream)
    const head = parseHead(fields)
    if (head === undefined) return this.#streamError(id, ErrorCode.PROTOCOL_ERROR)
    const stream = new Stream(id, head.contentLength, this.#allowance.streamWindowBytes, this.#peerStreamWindow)
    this.#streams.set(id, stream)
    this.#acceptedId = id
    this.#events.push({ kind: 'request', id, head })
    if (endStream) this.#endRequest(stream)
  }

  onOversizedBlock(id: number, endStream: boolean): void {
    if (id % 2 === 1 && id > this.#highestId && this.#phase !== 'draining') this.#refuseHeaders(id, endStream)
  }

  onData(id: number, bytes: Uint8Array, frameBytes: number, endStream: boolean): void {
    const stream = this.#find(id)
    if (frameBytes > this.#receiveWindow.available)
      throw new ConnectionError(ErrorCode.FLOW_CONTROL_ERROR, "the client exceeded the connection's window")
    this.#receiveWindow.available -= frameBytes
    if (bytes.length === 0 && (!endStream || stream === undefined)) this.#spend(1)
    // The peer may have sent this before it saw that the stream was closed.
    if (stream === undefined) return this.#replenish(0, this.#receiveWindow, frameBytes)
    stream.heldBytes += frameBytes
    if (stream.isRequestComplete) return this.#streamError(id, ErrorCode.STREAM_CLOSED)
    if (frameBytes > stream.receiveWindow.available) return this.#streamError(id, ErrorCode.FLOW_CONTROL_ERROR)
    stream.receiveWindow.available -= frameBytes
    if (stream.expectedBytes >= 0 && (stream.expectedBytes -= bytes.length) < 0)
      return this.#streamError(id, ErrorCode.PROTOCOL_ERROR)
    if (frameBytes > bytes.length) this.release(id, frameBytes - bytes.length)
    if (bytes.length > 0) this.#events.push({ kind: 'data', id, bytes })
    if (endStream) this.#endRequest(stream)
  }

  onReset(id: number): void {
    const stream = this.#find(id)
    // An authenticated client may cancel any number of calls. The owner bounds the work that they leave running.
    if (stream === undefined || this.#allowance === limits.ANONYMOUS) this.#spend(1)
    if (stream !== undefined) this.#remove(stream)
  }

  onSettings(entries: readonly (readonly [number, number])[]): void {
    this.#spend(limits.OVERHEAD_OF_SETTINGS)
    let window = this.#peerStreamWindow
    for (const [setting, value] of entries) {
      if (setting === Setting.HEADER_TABLE_SIZE) this.#sender.mustResizeTable = true
      else if (setting === Setting.INITIAL_WINDOW_SIZE) window = checkedWindow(value)
      else if (setting === Setting.ENABLE_PUSH && value > 1) throw protocolError(`ENABLE_PUSH cannot be ${value}`)
      else if (setting === Setting.MAX_FRAME_SIZE && (value < MAX_FRAME_BYTES || value >= 2 ** 24))
        throw protocolError(`MAX_FRAME_SIZE cannot be ${value}`)
    }
    for (const stream of this.#streams.values()) {
      stream.sendWindow = checkedWindow(stream.sendWindow + window - this.#peerStreamWindow)
      this.#sender.schedule(stream)
    }
    this.#peerStreamWindow = window
    this.#sender.control(FrameType.SETTINGS, Flag.ACK, 0, [])
  }

  onPing(isAck: boolean, high: number, low: number): void {
    this.#spend(1)
    if (!isAck) this.#sender.control(FrameType.PING, Flag.ACK, 0, [high, low])
    else if (low === SHUTDOWN_PING && this.#phase === 'announced') this.#stopAccepting()
  }

  /** A client's GOAWAY concerns only pushed streams. The client closes the connection when its calls have ended. */
  onGoAway(): void {
    this.#spend(1)
  }

  onWindowUpdate(id: number, increment: number): void {
    this.#spend(1)
    if (id === 0) {
      if (increment === 0) throw protocolError('a window cannot grow by 0')
      this.#sender.window = checkedWindow(this.#sender.window + increment)
      return
    }
    const stream = this.#find(id)
    if (stream === undefined) return
    if (increment === 0) return this.#streamError(id, ErrorCode.PROTOCOL_ERROR)
    if (stream.sendWindow + increment > MAX_U31) return this.#streamError(id, ErrorCode.FLOW_CONTROL_ERROR)
    stream.sendWindow += increment
    this.#sender.schedule(stream)
  }

  onIgnored(): void {
    this.#spend(1)
  }

  onDrained({ id }: Stream): void {
    this.#events.push({ kind: 'drain', id })
  }

  onFinished(stream: Stream): void {
    // The reset asks the client to stop sending a request that has been answered (RFC 9113, section 8.1).
    if (stream.isRequestComplete) this.#remove(stream)
    else this.reset(stream.id, ErrorCode.NO_ERROR)
  }

  #onTrailers(id: number, fields: readonly Field[], endStream: boolean): void {
    const stream = this.#streams.get(id)
    if (stream === undefined) {
      // Trailers may have crossed the server's reset. Anything else is a request with a used or a skipped ID.
      if (!endStream || fields.some(isPseudo)) throw protocolError(`stream ${id} cannot be opened any more`)
      this.#spend(1)
    } else if (stream.isRequestComplete) this.#streamError(id, ErrorCode.STREAM_CLOSED)
    else if (endStream && fields.every(isRegular)) this.#endRequest(stream)
    else this.#streamError(id, ErrorCode.PROTOCOL_ERROR)
  }

  #endRequest(stream: Stream): void {
    if (stream.expectedBytes > 0) return this.#streamError(stream.id, ErrorCode.PROTOCOL_ERROR)
    stream.isRequestComplete = true
    this.#events.push({ kind: 'end', id: stream.id })
  }

  /** Returns undefined if the stream is closed. Throws if it was never opened. */
  #find(id: number): Stream | undefined {
    if (id > this.#highestId || id % 2 === 0) throw protocolError(`stream ${id} is idle`)
    return this.#streams.get(id)
  }

  #refuseHeaders(id: number, endStream: boolean): void {
    this.#spend(1)
    this.#acceptedId = id
    this.#sender.controlBlock(id, HEADERS_TOO_LARGE, true)
    if (!endStream) this.#sender.control(FrameType.RST_STREAM, 0, id, [ErrorCode.NO_ERROR])
  }

  #streamError(id: number, code: number): void {
    this.#spend(1)
    if (this.#streams.has(id)) this.reset(id, code)
    else this.#sender.control(FrameType.RST_STREAM, 0, id, [code])
  }

  #remove(stream: Stream): void {
    this.#streams.delete(stream.id)
    if (stream.isLongLived) this.#longLived--
    this.#sender.forget(stream)
    if (!this.isClosed) this.#replenish(0, this.#receiveWindow, stream.heldBytes)
    this.#events.push({ kind: 'closed', id: stream.id })
  }

  #replenish(id: number, window: ReceiveWindow, bytes: number): void {
    const increment = window.consume(bytes)
    if (increment > 0) this.#sender.control(FrameType.WINDOW_UPDATE, 0, id, [increment])
  }

  /** Limits only grow, so they can apply before the peer has acknowledged them. */
  #allow(next: limits.Allowance): void {
    const previous = this.#allowance
    this.#allowance = next
    this.#credit = next.maxOverhead
    this.#sender.settings([
      [Setting.MAX_CONCURRENT_STREAMS, next.maxStreams],
      [Setting.INITIAL_WINDOW_SIZE, next.streamWindowBytes],
      [Setting.MAX_HEADER_LIST_SIZE, limits.MAX_HEADER_BYTES],
    ])
    for (const { receiveWindow } of this.#streams.values())
      receiveWindow.available += next.streamWindowBytes - previous.streamWindowBytes
    this.#replenish(0, this.#receiveWindow, next.connectionWindowBytes - previous.connectionWindowBytes)
  }

  #stopAccepting(): void {
    this.#phase = 'draining'
    this.#sender.control(FrameType.GOAWAY, 0, 0, [this.#acceptedId, ErrorCode.NO_ERROR])
  }

  /** `receive` must not call this, or it would depend on the cutting of the input which frames are still read. */
  #closeIfDrained(): void {
    if (this.#phase === 'draining' && this.#streams.size === 0) this.#phase = 'closed'
  }

  #earn(frames: number): void {
    this.#credit = Math.min(this.#allowance.maxOverhead, this.#credit + frames)
  }

  #spend(frames: number): void {
    if ((this.#credit -= frames) < 0) throw excessive('the client sends too many frames that advance no request')
  }
}

function checkedWindow(bytes: number): number {
  if (bytes <= MAX_U31) return bytes
  throw new ConnectionError(ErrorCode.FLOW_CONTROL_ERROR, `a window of ${bytes} bytes is too large`)
}
