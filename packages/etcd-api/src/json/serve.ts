// Serves a method with JSON, as etcd's gateway does. A stream is one JSON object per line.
import { once } from 'node:events'
import { STATUS_CODES } from 'node:http'
import type { Call as HttpCall } from '@coppice/lookout'
import { addressOf } from '@coppice/lookout/internal/helpers'
import { wallMs } from '@coppice/runtime'
import { admitsPassword, expiryOf } from '@coppice/runtime/internal/helpers'
import { tokenOfConnection, tokenOfHeader } from '../credentials.js'
import { CANCELED, Code, EtcdError, SERVER_STOPPED, toEtcdError } from '../errors.js'
import type { ServerResponse } from '../node-types.js'
import { hasPagedList } from '../schema/message.js'
import { PagedList } from '../schema/paged-list.js'
import { admit, auditRefusal, maxRequestBytes } from '../services/admission.js'
import { isLongLived, reserveMemory, whileLeaderExists } from '../services/admission.js'
import { startDeadline } from '../services/grpc-timeout.js'
import type { Call, Gateway, Method, Write } from '../services/method.js'
import { SERVED_ELSEWHERE, whenReady } from '../store/connections.js'
import type { Store } from '../store/store.js'
import { parseBody, readBody } from './body.js'
import { LineWriter } from './line-writer.js'
import { runWithinSlots } from './within-slots.js'
import { findOlderMember, forward } from '../compat/older-member.js'

const HTTP_STATUS: Readonly<Record<number, number>> = {
  [Code.INVALID_ARGUMENT]: 400,
  [Code.DEADLINE_EXCEEDED]: 504,
  [Code.NOT_FOUND]: 404,
  [Code.PERMISSION_DENIED]: 403,
  [Code.RESOURCE_EXHAUSTED]: 429,
  [Code.FAILED_PRECONDITION]: 412,
  [Code.OUT_OF_RANGE]: 400,
  [Code.UNIMPLEMENTED]: 501,
  [Code.UNAVAILABLE]: 503,
  [Code.UNAUTHENTICATED]: 401,
}

const HEADERS = { 'content-type': 'application/json', 'cache-control': 'no-store' }
/** nginx holds a response back until its buffer is full, unless this header is set. */
const STREAM_HEADERS = { ...HEADERS, 'x-accel-buffering': 'no' }

/** TCP probes the peer of a call that waits after this long without traffic, in ms. */
const KEEP_ALIVE_MS = 15_000

/** An HTTP/1.1 connection on which no caller has shown a valid token is closed when it is idle for this long, in ms. */
const ANONYMOUS_IDLE_MS = 5_000
const authenticatedSockets = new WeakSet<object>()

class JsonCall implements Call {
  readonly gateway: Gateway
  readonly protocol = 'json'
  readonly token: string
  readonly requiresLeader: boolean
  body: Buffer = Buffer.alloc(0)
  readonly releases: (() => void)[] = []
  readonly #http: HttpCall
  #abortReason: EtcdError | undefined
  #abortController: AbortController | undefined

  constructor(gateway: Gateway, http: HttpCall) {
    const { headers, socket } = http.request
    this.gateway = gateway
    const ofCertificate = tokenOfConnection(gateway.access, socket)
    this.token = tokenOfHeader(headers.authorization) || ofCertificate
    this.requiresLeader = headers['grpc-metadata-hasleader'] === 'true'
    this.#http = http
    if (headers['grpc-timeout'] === undefined) return
    const cancel = startDeadline(String(headers['grpc-timeout']), (reason) => {
      this.abort(reason)
      // A method that waits for `signal` undoes its work before it fails. Any other is answered at once.
      if (this.#abortController === undefined) sendError(http.response, reason)
    })
    if (cancel !== undefined) this.atEnd(cancel)
  }

  get connection(): object {
    return this.#http.request.socket
  }

  get from(): string {
    return addressOf(this.#http.request)
  }

  admitsPassword(): boolean {
    return admitsPassword(this.#http.request.socket)
  }

  get isCanceled(): boolean {
    return this.#http.request.socket.destroyed || this.isExpired
  }

  get isExpired(): boolean {
    return this.#abortReason?.code === Code.DEADLINE_EXCEEDED
  }

  get signal(): AbortSignal {
    if (this.#abortController === undefined) {
      this.#abortController = new AbortController()
      this.#http.request.socket.setKeepAlive(true, KEEP_ALIVE_MS)
      this.#http.response.once('close', () => this.abort(CANCELED))
      if (this.isCanceled || this.#abortReason !== undefined) this.abort(CANCELED)
    }
    return this.#abortController.signal
  }

  /** Ends the call if it waits for `signal`. The first reason counts. */
  abort(reason: EtcdError): void {
    this.#abortReason ??= reason
    this.#abortController?.abort(this.#abortReason)
  }

  onAuthenticated(): void {
    authenticatedSockets.add(this.#http.request.socket)
    this.#http.authenticated?.()
  }

  atEnd(release: () => void): void {
    this.releases.push(release)
  }

  withStore<T>(work: (store: Store) => Promise<T>): Promise<T> {
    return this.gateway.connections.use(this.token, (store) => whenReady(store, work, () => this.#forward(store)))
  }

  async #forward(store: Store): Promise<boolean> {
    const { access } = this.gateway
    const address = await findOlderMember(access, store)
    if (address === undefined) return false
    await forward(access, address, { ...this.#http, body: this.body }, this.signal).catch((error: unknown) => {
      throw new EtcdError(Code.UNAVAILABLE, 'etcdserver: request timed out', `${address}: ${(error as Error).message}`)
    })
    return true
  }
}

export class JsonServer {
  readonly #gateway: Gateway
  readonly #running = new Map<JsonCall, Promise<void>>()
  #isStopping = false

  constructor(gateway: Gateway) {
    this.#gateway = gateway
  }

  async serve(method: Method, http: HttpCall): Promise<void> {
    const { request, response } = http
    let call: JsonCall | undefined
    const { calls } = this.#gateway
    const startedAt = calls?.started(method) ?? 0
    let code: number = Code.OK
    response.once('finish', () => limitIdleTime(request.socket))
    try {
      call = new JsonCall(this.#gateway, http)
      if (this.#isStopping) call.abort(SERVER_STOPPED)
      const running = run(call, method, http)
      this.#running.set(call, running)
      await running
    } catch (error) {
      const failure = toEtcdError(error)
      auditRefusal(call ?? { gateway: this.#gateway, token: '', from: addressOf(request) }, failure)
      if (error === SERVED_ELSEWHERE) return
      code = request.socket.destroyed ? Code.CANCELED : failure.code
      sendError(response, failure)
    } finally {
      calls?.ended(method, startedAt, call?.isExpired === true ? Code.DEADLINE_EXCEEDED : code)
      if (call !== undefined) this.#running.delete(call)
      for (const release of call?.releases ?? []) release()
    }
  }

  /** Ends the calls that would wait indefinitely, and resolves when all calls have been answered. */
  async drain(): Promise<void> {
    this.#isStopping = true
    for (const call of this.#running.keys()) call.abort(SERVER_STOPPED)
    await Promise.allSettled(this.#running.values())
  }
}

async function run(call: JsonCall, method: Method, { request, response }: HttpCall): Promise<void> {
  await admit(call, method)
  if (isLongLived(method)) reserveMemory(call, method)
  call.body = await readBody(request, maxRequestBytes(method))
  const requests = parseBody(call.body).map((json) => method.request.parseJson(json))
  const writeWith = async (writeNow: () => boolean): Promise<void> => {
    const { signal } = call
    signal.throwIfAborted()
    if (!response.headersSent) response.writeHead(200, { ...STREAM_HEADERS, connection: connectionHeader(response) })
    if (!writeNow()) await once(response, 'drain', { signal })
  }
  const write = (text: string): Promise<void> => writeWith(() => response.write(text))
  if ('stream' in method) {
    const send = (message: object): Promise<void> =>
      write(`${JSON.stringify({ result: method.response.toJson(message) })}\n`)
    const lines = new LineWriter(response)
    const writePart: Write = (bytes, endsMessage) => writeWith(() => lines.write(bytes, endsMessage))
    await whileLeaderExists(call, method.stream(call, inTurn(requests), send, writePart)).finally(() => {
      if (lines.isInsideLine) response.destroy()
    })
    return void response.end()
  }
  const result = await runWithinSlots(call, method, requests[0], response)
  // The call has been answered at its deadline.
  if (response.writableEnded) return
  if (typeof result === 'string') return sendJson(response, 200, result)
  try {
    // The pages are read through the caller's connection, which must stay open meanwhile.
    await call.gateway.connections.use(call.token, async () => {
      for await (const text of stringifyInParts(result.paged)) await write(text)
    })
    response.end('\n')
  } catch (error) {
    // A truncated response must not look complete.
    response.destroy()
    throw error
  }
}

async function* stringifyInParts(json: unknown): AsyncGenerator<string> {
  if (!hasPagedList(json)) return yield JSON.stringify(json)
  const isList = json instanceof PagedList || Array.isArray(json)
  let separator = ''
  yield isList ? '[' : '{'
  if (json instanceof PagedList) {
    for await (const page of json.pages()) {
      if (page.length === 0) continue
      yield separator + JSON.stringify(page).slice(1, -1)
      separator = ','
    }
  } else {
    for (const [name, value] of Object.entries(json as object)) {
      yield isList ? separator : `${separator}${JSON.stringify(name)}:`
      yield* stringifyInParts(value)
      separator = ','
    }
  }
  yield isList ? ']' : '}'
}

/**
 * The server closes other HTTP connections after one request, but clients of this API use a connection pool. Shortly before
 * a client's certificate expires, `close` does for HTTP/1.1 what GOAWAY does for HTTP/2.
 */
function connectionHeader({ req }: ServerResponse): string {
  return wallMs() < expiryOf(req.socket).drainAtMs ? 'keep-alive' : 'close'
}

/** An idle connection ends before its client's certificate does, because its next call could be cut off. */
function limitIdleTime(socket: HttpCall['request']['socket']): void {
  if (!authenticatedSockets.has(socket)) socket.setTimeout(ANONYMOUS_IDLE_MS)
  const { drainAtMs, endMs } = expiryOf(socket)
  const leftMs = Math.ceil((drainAtMs + endMs) / 2 - wallMs())
  if (leftMs < (socket.timeout ?? 0)) socket.setTimeout(Math.max(1, leftMs))
}

function sendJson(response: ServerResponse, status: number, json: string): void {
  const text = `${json}\n`
  // Unlike the dashboard, this API takes no basic authentication.
  if (status === 401) response.setHeader('www-authenticate', 'Bearer realm="Coppice"')
  response
    .writeHead(status, {
      ...HEADERS,
      connection: connectionHeader(response),
      'content-length': Buffer.byteLength(text),
    })
    .end(text)
}

export function sendError(response: ServerResponse, { code, message, details }: EtcdError): void {
  if (response.destroyed || response.writableEnded) return
  const status = HTTP_STATUS[code] ?? 500
  if (!response.headersSent)
    return sendJson(response, status, JSON.stringify({ error: message, message, code, details: details && [details] }))
  const error = { grpc_code: code, http_code: status, message, http_status: STATUS_CODES[status] }
  response.end(`${JSON.stringify({ error })}\n`)
}

async function* inTurn<T>(values: readonly T[]): AsyncGenerator<T> {
  yield* values
}
