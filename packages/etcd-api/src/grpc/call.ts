// One gRPC call on an HTTP/2 stream.
import { clearTimeout, setTimeout, type Timer } from '@coppice/runtime'
import { type ServerConnection, ErrorCode, headerOf, readU32, type RequestHead } from '@coppice/runtime/server'
import { tokenOfHeader } from '../credentials.ts'
import { CANCELED, Code, EtcdError, SERVER_STOPPED, toEtcdError } from '../errors.ts'
import { RequestBuffer } from '../request-budget.ts'
import { lengthOf } from '../schema/paged-list.ts'
import { admit, auditRefusal, isLongLived, maxRequestBytes, reserveMemory, runStream } from '../services/admission.ts'
import { LOGIN_METHOD } from '../services/auth.ts'
import { startDeadline } from '../services/grpc-timeout.ts'
import type { Call, Gateway, Method, StreamingMethod, UnaryMethod } from '../services/method.ts'
import { CallSlots, PAGED_RESPONSE_BYTES, poolFor, type ConnectionSlots } from '../services/slots.ts'
import { whenReady } from '../store/connections.ts'
import type { Store } from '../store/store.ts'
import { runDirectly, type Response } from './direct.ts'
import { encodeFrame, encodeFrameInParts, FrameReader, PREFIX_BYTES, type ReceivedMessage } from './frames.ts'
import { asRetried } from './retries.ts'
import { errorBlock, OK_TRAILERS, RESPONSE_HEADERS } from './status.ts'

/** A partly received message occupies memory, so it must be completed or grow by PROGRESS_BYTES in this time, in ms. */
const MESSAGE_TIMEOUT_MS = 30_000
const PROGRESS_BYTES = 8 * 1024

/** The connection that a call arrives on. */
export interface CallOwner {
  readonly gateway: Gateway
  readonly http2: ServerConnection
  readonly address: string
  /** The access token that the client certificate represents, or ''. */
  readonly certificateToken: string
  readonly slots: ConnectionSlots
  readonly isDraining: boolean
  flushSoon(): void
  onAuthenticated(): void
  admitsPassword(): boolean
  /** Called exactly once for each started call, when its method has ended or will never run. */
  onMethodEnded(): void
}

/**
 * `admitting`: the token or the leader is being checked. `reading`: a unary call waits for its request. `running`: the
 * method has begun. `over`: the method has ended.
 */
type Phase = 'admitting' | 'reading' | 'running' | 'over'

export class GrpcCall implements Call {
  readonly gateway: Gateway
  readonly protocol = 'grpc'
  readonly token: string
  readonly requiresLeader: boolean
  readonly #owner: CallOwner
  readonly #id: number
  readonly #method: Method
  readonly #frames: FrameReader
  readonly #cancelDeadline: (() => void) | undefined
  #phase: Phase = 'admitting'
  /** Received bytes that the method has not asked for. They are not released, so flow control bounds them. */
  #unread: RequestBuffer | undefined = undefined
  #isRequestComplete = false
  #hasResponded = false
  /** Whether a message has been begun and not completed. An error can then only reset the stream. */
  #isInsideMessage = false
  /** Set when the stream has closed, or when the method must give up. */
  #abortReason: EtcdError | undefined = undefined
  #abortController: AbortController | undefined = undefined
  #messageTimer: Timer | undefined = undefined
  #bytesSinceTimer = 0
  #onReadable: (() => void) | undefined = undefined
  /** Resumes a method that waits until the client has read. */
  #onWritable: (() => void) | undefined = undefined
  #slots: CallSlots | undefined = undefined
  #releases: (() => void)[] | undefined = undefined
  #isClosed = false
  /** Whether the response has ended. After a deadline, the method may still be running. */
  #hasStatus = false
  /** For the metrics, if they are enabled. */
  #startedAt = 0

  /** Throws if the token or the timeout is malformed. */
  constructor(owner: CallOwner, id: number, head: RequestHead, method: Method) {
    this.gateway = owner.gateway
    this.token = tokenOfHeader(headerOf(head, 'token') ?? headerOf(head, 'authorization')) || owner.certificateToken
    this.requiresLeader = headerOf(head, 'hasleader') === 'true'
    this.#owner = owner
    this.#id = id
    this.#method = method
    this.#frames = new FrameReader(maxRequestBytes(method), headerOf(head, 'grpc-encoding'))
    const timeout = headerOf(head, 'grpc-timeout')
    this.#cancelDeadline = timeout === undefined ? undefined : startDeadline(timeout, (reason) => this.#expire(reason))
  }

  get connection(): object {
    return this.#owner
  }

  get from(): string {
    return this.#owner.address
  }

  get signal(): AbortSignal {
    if (this.#abortController === undefined) {
      this.#abortController = new AbortController()
      if (this.#abortReason !== undefined) this.#abortController.abort(this.#abortReason)
      else if (this.#owner.isDraining) this.#abort(SERVER_STOPPED)
    }
    return this.#abortController.signal
  }

  get isCanceled(): boolean {
    return this.#isClosed || this.#hasStatus
  }

  get slots(): CallSlots {
    // Some clients read no response until all their calls have headers.
    return (this.#slots ??= new CallSlots(this, this.#owner.slots, () => this.#write(undefined)))
  }

  withStore<T>(work: (store: Store) => Promise<T>, isStale?: boolean): Promise<T> {
    return this.gateway.connections.use(
      this.token,
      (store) => (store.enabled ? work(store) : whenReady(store, work)),
      isStale,
    )
  }

  atEnd(release: () => void): void {
    ;(this.#releases ??= []).push(release)
  }

  onAuthenticated(): void {
    this.#owner.onAuthenticated()
  }

  admitsPassword(): boolean {
    return this.#owner.admitsPassword()
  }

  get isLoggingIn(): boolean {
    return this.#phase === 'running' && this.#method.name === LOGIN_METHOD
  }

  start(): void {
    this.#startedAt = this.gateway.calls?.started(this.#method) ?? 0
    const admission = admit(this, this.#method)
    if (admission === undefined) this.#onAdmitted()
    else admission.then(() => this.#onAdmitted(), this.#fail)
  }

  onData(bytes: Uint8Array): void {
    try {
      if (this.#phase === 'reading') this.#readRequest(bytes)
      else if (this.#phase === 'over' || (this.#phase === 'running' && 'unary' in this.#method))
        this.#release(bytes.length)
      else (this.#unread ??= new RequestBuffer()).add(bytes)
      this.#onReadable?.()
    } catch (error) {
      if (this.#phase === 'reading') this.#fail(error)
      else this.#abort(toEtcdError(error))
    }
  }

  onEnd(): void {
    this.#isRequestComplete = true
    if (this.#phase === 'reading') this.#fail(incompleteRequest())
    this.#onReadable?.()
  }

  onDrain(): void {
    this.#onWritable?.()
  }

  onClosed(): void {
    this.#isClosed = true
    if (this.#phase === 'over') this.#slots?.release()
    else this.#abort(CANCELED)
  }

  /** A method that has asked for `signal` may wait indefinitely, so a server that stops does not wait for it. */
  onDraining(): void {
    if (this.#abortController !== undefined) this.#abort(SERVER_STOPPED)
  }

  #onAdmitted(): void {
    const method = this.#method
    if (this.#abortReason !== undefined) return this.#fail(this.#abortReason)
    if (isLongLived(method)) {
      try {
        reserveMemory(this, method)
      } catch (error) {
        return this.#fail(error)
      }
      this.#owner.http2.markLongLived(this.#id)
      this.#owner.flushSoon()
    }
    if ('stream' in method) {
      this.#phase = 'running'
      return void this.#serveStream(method).then(() => this.#finish(OK_TRAILERS), this.#fail)
    }
    this.#phase = 'reading'
    if (this.#unread !== undefined) this.onData(this.#unread.take())
    if (this.#isRequestComplete) this.onEnd()
  }

  #readRequest(bytes: Uint8Array): void {
    const message = this.#cut(bytes)[0]
    if (message === undefined) return
    const method = this.#method as UnaryMethod
    const request = method.request.decode(this.#frames.open(message))
    this.#phase = 'running'
    try {
      this.#run(method, request).then((response) => this.#onResponse(response, method), this.#fail)
    } catch (error) {
      this.#fail(error)
    }
  }

  #run(method: UnaryMethod, request: unknown): Promise<Response> {
    const txn = method.transaction?.of(request)
    if (txn === undefined) return method.unary(this, request).then((response) => encodeFrame(method.response, response))
    const pool = poolFor(txn)
    const run = (): Promise<Response> => runDirectly(this, method, txn)
    return pool === undefined ? run() : this.slots.respond(txn, pool, run, bytesOf)
  }

  #onResponse(response: Response, method: UnaryMethod): void {
    if (response instanceof Uint8Array) this.#write(response)
    else if (Array.isArray(response)) for (const part of response as Uint8Array[]) this.#write(part)
    else return void this.#sendInParts(method, response).then(() => this.#finish(OK_TRAILERS), this.#fail)
    this.#finish(OK_TRAILERS)
  }

  #sendInParts(method: UnaryMethod, response: object): Promise<void> {
    // The pages are read through the caller's connection, which must stay open meanwhile.
    return this.gateway.connections.use(this.token, async () => {
      let left: number | undefined
      for await (const part of encodeFrameInParts(method.response, response)) {
        left = (left ?? PREFIX_BYTES + readU32(part, 1)) - part.length
        this.#isInsideMessage = left > 0
        this.#write(part)
        await this.#untilWritable()
      }
    })
  }

  async #serveStream(method: StreamingMethod): Promise<void> {
    let sent: Promise<void> = Promise.resolve()
    const send = (response: object): Promise<void> =>
      (sent = sent.then(() => write(encodeFrame(method.response, response), true)))
    const write = (bytes: Uint8Array, endsMessage: boolean): Promise<void> => {
      if (this.#abortReason === undefined) {
        this.#isInsideMessage = !endsMessage
        this.#write(bytes)
      }
      return this.#untilWritable()
    }
    const stream = (): Promise<void> => method.stream(this, this.#requests(), send, write)
    // Like a unary call, a list does not ask for `signal`, so a server that stops lets it finish.
    return method.isList === true ? stream() : runStream(this, stream)
  }

  /** Yields the requests of a streaming call. The client may send only as fast as the method consumes them. */
  async *#requests(): AsyncGenerator<unknown> {
    for (;;) {
      if (this.#abortReason !== undefined) throw this.#abortReason
      if (this.#unread !== undefined && this.#unread.length > 0)
        for (const message of this.#cut(this.#unread.take()))
          yield this.#method.request.decode(this.#frames.open(message))
      else if (this.#isRequestComplete) break
      else await new Promise<void>((resolve) => (this.#onReadable = resolve))
    }
    if (this.#frames.hasPartialFrame) throw new EtcdError(Code.INTERNAL, 'the stream ended in the middle of a message')
  }

  #cut(bytes: Uint8Array): ReceivedMessage[] {
    this.#release(bytes.length)
    const messages = this.#frames.push(bytes)
    if (
      this.#messageTimer !== undefined &&
      (messages.length > 0 || (this.#bytesSinceTimer += bytes.length) >= PROGRESS_BYTES)
    ) {
      this.#bytesSinceTimer = 0
      clearTimeout(this.#messageTimer)
      this.#messageTimer = undefined
    }
    if (this.#frames.hasPartialFrame) this.#messageTimer ??= setTimeout(() => this.#reset(), MESSAGE_TIMEOUT_MS).unref()
    return messages
  }

  #release(bytes: number): void {
    this.#owner.http2.release(this.#id, bytes)
    this.#owner.flushSoon()
  }

  /** Sends the response headers, unless that is done, and then `bytes`. */
  #write(bytes: Uint8Array | undefined): void {
    const { http2 } = this.#owner
    if (this.#hasStatus) return
    if (!this.#hasResponded) http2.respond(this.#id, RESPONSE_HEADERS)
    this.#hasResponded = true
    if (bytes !== undefined) http2.send(this.#id, bytes)
    this.#owner.flushSoon()
  }

  async #untilWritable(): Promise<void> {
    if (this.#abortReason === undefined) await new Promise<void>((resolve) => (this.#onWritable = resolve))
    if (this.#abortReason !== undefined) throw this.#abortReason
  }

  #reset(): void {
    this.#owner.http2.reset(this.#id, ErrorCode.CANCEL)
    this.#owner.flushSoon()
  }

  #abort(reason: EtcdError): void {
    if (this.#abortReason !== undefined) return
    this.#abortReason = reason
    this.#abortController?.abort(reason)
    this.#slots?.abort(reason)
    this.#onReadable?.()
    this.#onWritable?.()
    if (this.#phase === 'reading') this.#fail(reason)
  }

  /** A method that waits for `signal` undoes its work before it fails. Any other is answered at once. */
  #expire(reason: EtcdError): void {
    this.#abort(reason)
    if (this.#abortController === undefined) this.#sendStatus(errorBlock(reason, !this.#hasResponded), reason.code)
  }

  #sendStatus(lastBlock: Uint8Array, code: number): void {
    if (this.#hasStatus) return
    this.#hasStatus = true
    this.gateway.calls?.ended(this.#method, this.#startedAt, code)
    if (this.#isInsideMessage) this.#owner.http2.reset(this.#id, ErrorCode.INTERNAL_ERROR)
    else this.#owner.http2.finish(this.#id, lastBlock)
    this.#owner.flushSoon()
  }

  readonly #fail = (error: unknown): void => {
    const failure = asRetried(toEtcdError(error), this.#method)
    auditRefusal(this, failure)
    this.#finish(errorBlock(failure, !this.#hasResponded), failure.code)
  }

  #finish(lastBlock: Uint8Array, code: number = Code.OK): void {
    if (lastBlock === OK_TRAILERS) this.#write(undefined)
    this.#phase = 'over'
    // Whatever the method has left running, such as the reader of a stream's requests, must end too.
    if (this.#abortController !== undefined) this.#abort(CANCELED)
    if (this.#messageTimer !== undefined) clearTimeout(this.#messageTimer)
    this.#cancelDeadline?.()
    if (this.#isClosed) this.#slots?.release()
    this.#releases?.forEach((release) => release())
    this.#frames.release()
    this.#unread?.release()
    this.#sendStatus(lastBlock, code)
    this.#owner.onMethodEnded()
  }
}

/** The memory that a response takes until its client has read it. */
function bytesOf(response: Response): number {
  if (response instanceof Uint8Array) return response.length
  return Array.isArray(response) ? lengthOf(response as Uint8Array[]) : PAGED_RESPONSE_BYTES
}

function incompleteRequest(): EtcdError {
  return new EtcdError(Code.INTERNAL, 'the stream ended without a complete request')
}
