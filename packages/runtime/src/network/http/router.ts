// The dispatcher of all HTTP routes on a server's port: it finds the route of a path, applies the rules of RFC 9110 for
// methods and for status 401, checks certificates, and turns an error into a response.
import type { ROUTES, RoutePath, RouteRule } from '@coppice/protocol/internal/routes'
import type { IncomingMessage, ServerResponse } from '../../process/node-types.ts'
import { mediaTypeOf, type Asker, type OnRequest } from './request.ts'
import { sendJson, sendText } from './responses.ts'
import { urlOf } from './url.ts'
import { routesOf, type Handler } from './route.ts'
import { showsServerCertificate } from '../server/caller.ts'

/** Makes a browser ask for a password, and ask again after a wrong one. */
const CHALLENGE = 'Basic realm="Coppice: a user and its password, or any name and a token"'

/** An error that rejects an HTTP request with a status and a message. */
export class HttpError extends Error {
  readonly status: number
  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }
}

/** A request and its response. */
export interface Exchange {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  readonly url: URL
  readonly asker: Asker
}

/**
 * Returns a request handler that serves these routes, and leaves other paths to the next handler. `run` must check the
 * tokens that a route requires.
 */
export function router<R extends RouteRule>(
  routes: ReadonlyMap<string, R>,
  run: (route: R, exchange: Exchange) => void | Promise<void>,
): OnRequest {
  return (request, response, asker) => {
    const url = urlOf(request.url)
    const route = url && (routes.get(url.pathname) ?? routes.get(url.pathname.replace(/(?<=.)\/.*/, '/*')))
    if (url === undefined || route === undefined) return false
    void serve(route, { request, response, url, asker }, run)
    return true
  }
}

type PathWithoutToken = {
  [P in RoutePath]: (typeof ROUTES)[P]['for'] extends 'anybody' | 'servers' | 'configServers' ? P : never
}[RoutePath]
/** The handlers of routes that accept no tokens. */
export type TokenlessHandlers = { readonly [P in PathWithoutToken]?: Handler<P, Exchange> }

/** Like `router`, for the routes that accept no tokens. They work before the server's group does. */
export function tokenlessRouter(handlers: TokenlessHandlers): OnRequest {
  return router(routesOf<Exchange>(handlers), (route, exchange) => route.answer(exchange))
}

/** Runs a route for one request. It never rejects. */
async function serve<R extends RouteRule>(
  route: R,
  exchange: Exchange,
  run: (route: R, exchange: Exchange) => void | Promise<void>,
): Promise<void> {
  const { request, response, asker } = exchange
  try {
    const { method = 'GET' } = route
    const handled = method === 'GET' && route.isStream !== true ? [method, 'HEAD'] : [method]
    if (!handled.includes(request.method ?? '')) {
      response.setHeader('allow', [...handled, 'OPTIONS'].join(', '))
      if (request.method === 'OPTIONS') return void response.writeHead(204).end()
      throw new HttpError(405, `this path accepts only ${method}`)
    }
    if (route.for === 'servers' && !showsServerCertificate(asker))
      throw new HttpError(403, 'only servers may make this request')
    if (route.for === 'configServers' && asker.peer?.role !== 'config')
      throw new HttpError(403, 'only config servers may make this request')
    await run(route, exchange)
  } catch (error) {
    // A truncated response must not look complete.
    if (response.headersSent) return void response.destroy()
    const [status, message] = [statusOf(error), error instanceof Error ? error.message : String(error)]
    if (status === 401) response.setHeader('www-authenticate', CHALLENGE)
    if (route.hasJsonErrors === true) sendJson(response, { error: message }, status)
    else sendText(response, message, status)
  }
}

/**
 * Refuses a request that a page of another origin may have caused. Before a browser sends JSON to another origin, it
 * asks for permission with a CORS preflight request, which no server grants.
 */
export function requireOwnPage({ request, asker }: Exchange): void {
  if (asker.isOtherPage === true || mediaTypeOf(request) !== 'application/json')
    throw new HttpError(403, 'only the dashboard of this server may request this action')
}

/** The status with which an error is sent. */
export function statusOf(error: unknown): number {
  return error instanceof HttpError ? error.status : 500
}
