// An HTTP route on a server's port: a rule from the table of routes, and a handler.
import { ROUTES, type JsonPath, type ReplyOf, type RoutePath, type RouteRule } from '@coppice/protocol/internal/routes'
import type { IncomingMessage, ServerResponse } from '../../process/node-types.ts'
import type { CallerCredentials } from '../server/caller.ts'
import type { Http2Connection, WebSocketOffer } from './request.ts'
import { sendJson } from './responses.ts'

/** The HTTP status and the message of a refusal. */
export interface HttpRefusal {
  readonly status: 401 | 403 | 503
  readonly words: string
}

/** One request. */
export interface Call {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  /** The request's URL. Only the path and the query come from the caller; the host is a placeholder. */
  readonly url: URL
  readonly who: CallerCredentials
  /** The route may add fields to this object, which becomes the `details` of the request's audit entry. */
  readonly auditDetails?: Record<string, unknown>
  /** A route that checks tokens itself calls this when it has admitted the caller. */
  readonly authenticated?: (() => void) | undefined
}

/** The rule and the handler of one path. */
export interface Route<C = Call> extends RouteRule {
  /** Whether the route records its refusals itself, because it identifies callers in its own way. */
  readonly auditsItself?: boolean
  /** Handles the request. A thrown HttpError is sent with its status, and any other error with status 500. */
  answer(call: C): void | Promise<void>
  /** Only for a route that checks tokens itself: takes a request for a WebSocket. */
  webSocket?(offer: WebSocketOffer): Promise<void>
  /** Only for the route at `HTTP2_PATH`: starts a new HTTP/2 connection, and serves its gRPC calls. */
  http2?(connection: Http2Connection): Promise<void>
}

/** Returns the reply, which is sent as JSON, or else responds itself. */
export type Handler<P extends RoutePath, C = Call> = (call: C) => Outcome<P> | Promise<Outcome<P>>
type Outcome<P extends RoutePath> = (P extends JsonPath ? ReplyOf<P> : object) | void

/** Gives each handler the rule of its path. */
export function routesOf<C extends Pick<Call, 'response'> = Call>(handlers: {
  readonly [P in RoutePath]?: Handler<P, C>
}): Map<string, Route<C>> {
  const routes = new Map<string, Route<C>>()
  for (const [path, handler] of Object.entries(handlers)) {
    const answer = async (call: C): Promise<void> => {
      const reply = await handler(call)
      if (reply !== undefined) sendJson(call.response, reply)
    }
    routes.set(path, { ...ROUTES[path as RoutePath], answer })
  }
  return routes
}

/**
 * The path under which the route for HTTP/2 connections is registered. `*` is the request target in the HTTP/2 preface,
 * and no request is routed to this path.
 */
export const HTTP2_PATH = '*'
