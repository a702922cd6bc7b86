// The dispatcher of all HTTP endpoints on a server's port: it finds the endpoint of a path, applies the rules of
// RFC 9110 for methods and for status 401, and turns an error into a response.
import type { IncomingMessage, ServerResponse } from '../../process/node-types.js'
import type { CertificateName } from '../tls/certificate-name.js'
import { readBody } from './body.js'
import { jsonShapeProblem } from './json-shape.js'
import { mediaTypeOf, type Asker, type OnRequest } from './request.js'
import { sendJson, sendText } from './responses.js'
import { urlOf } from './url.js'

/** The largest request that a JSON endpoint accepts, in bytes. The limit is large enough for a few certificates. */
const MAX_JSON_BYTES = 100_000
/** The same for a caller without a server's certificate, such as a host that asks to join. */
const MAX_ANONYMOUS_JSON_BYTES = 16_000
const MAX_JSON_SHAPE = { depth: 32, tokens: 10_000 }
/** Makes a browser ask for a password, and ask again after a wrong one. */
const CHALLENGE = 'Basic realm="Coppice: a user and its password, or any name and a token"'

/** @internal An error that rejects an HTTP request with a status and a message. */
export class HttpError extends Error {
  readonly status: number
  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }
}

/**
 * A request and its response.
 * @internal
 */
export interface Exchange {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  readonly url: URL
  readonly asker: Asker
}

/**
 * The handler of one path.
 * @internal
 */
export interface Endpoint {
  /** The HTTP methods that the endpoint handles. GET includes HEAD, and the router answers OPTIONS. */
  readonly methods: readonly string[]
  /** Whether a GET starts a stream. HEAD is then refused, because it would start the stream only to discard it. */
  readonly isStream?: boolean | undefined
  /** A thrown HttpError is sent with its status, and any other error with status 500. */
  handle(exchange: Exchange): void | Promise<void>
  /** Sends an error response. By default, the message is sent as plain text. */
  readonly sendError?: (response: ServerResponse, message: string, status: number) => void
}

/**
 * Returns a request handler that serves the endpoint which `find` returns for a path. If `find` returns undefined, the
 * request is left to the next handler.
 * @internal
 */
export function router(find: (path: string) => Endpoint | undefined): OnRequest {
  return (request, response, asker) => {
    const url = urlOf(request.url)
    const endpoint = url === undefined ? undefined : find(url.pathname)
    if (url === undefined || endpoint === undefined) return false
    void serve(endpoint, { request, response, url, asker })
    return true
  }
}

/**
 * Runs an endpoint for one request. It never rejects.
 * @internal
 */
export async function serve(endpoint: Endpoint, exchange: Exchange): Promise<void> {
  const { methods, isStream = false, sendError = sendText } = endpoint
  const { request, response } = exchange
  try {
    const handled = methods.includes('GET') && !isStream ? [...methods, 'HEAD'] : methods
    if (!handled.includes(request.method ?? '')) {
      response.setHeader('allow', [...handled, 'OPTIONS'].join(', '))
      if (request.method === 'OPTIONS') return void response.writeHead(204).end()
      throw new HttpError(405, `this path accepts only ${methods.join(' and ')}`)
    }
    await endpoint.handle(exchange)
  } catch (error) {
    // A truncated response must not look complete.
    if (response.headersSent) return void response.destroy()
    if (statusOf(error) === 401) response.setHeader('www-authenticate', CHALLENGE)
    sendError(response, error instanceof Error ? error.message : String(error), statusOf(error))
  }
}

/**
 * Refuses a request that a page of another origin may have caused. Before a browser sends JSON to another origin, it
 * asks for permission with a CORS preflight request, which no server grants.
 * @internal
 */
export function requireOwnPage({ request, asker }: Exchange): void {
  if (asker.isOtherPage === true || mediaTypeOf(request) !== 'application/json')
    throw new HttpError(403, 'only the dashboard of this server may request this action')
}

/**
 * The status with which an error is sent.
 * @internal
 */
export function statusOf(error: unknown): number {
  return error instanceof HttpError ? error.status : 500
}

/**
 * Creates an endpoint that takes JSON by POST and responds with JSON. Errors are sent as `{ "error": message }`.
 * `maxBytes` limits the requests of servers.
 * @internal
 */
export function jsonEndpoint(
  answer: (body: unknown, peer: CertificateName | undefined) => Promise<object>,
  maxBytes = MAX_JSON_BYTES,
): Endpoint {
  return {
    methods: ['POST'],
    handle: async ({ request, response, asker }) =>
      sendJson(response, await answer(await jsonOf(request, asker, maxBytes), asker.peer)),
    sendError: (response, error, status) => sendJson(response, { error }, status),
  }
}

async function jsonOf(request: IncomingMessage, { peer }: Asker, maxOfServer: number): Promise<unknown> {
  const maxBytes = peer === undefined || peer.role === 'client' ? MAX_ANONYMOUS_JSON_BYTES : maxOfServer
  const text = await readBody(request, maxBytes)
  if (text === undefined) throw new HttpError(413, `the request exceeds the limit of ${maxBytes} bytes`)
  const problem = jsonShapeProblem(text, MAX_JSON_SHAPE)
  if (problem !== undefined) throw new HttpError(400, `the request ${problem}`)
  try {
    return JSON.parse(text)
  } catch {
    throw new HttpError(400, 'the request is not valid JSON')
  }
}
