// An HTTP route on a server's port.
import type { AuditAction } from '@coppice/protocol/internal/helpers'
import type { IncomingMessage, ServerResponse } from '../../process/node-types.js'
import type { CallerCredentials } from '../server/caller.js'
import type { Http2Connection, WebSocketOffer } from './request.js'

/** @internal The HTTP status and the message of a refusal. */
export interface HttpRefusal {
  readonly status: 401 | 403 | 503
  readonly words: string
}

/** @internal One request. */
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

/** @internal The handler of one path. */
export interface Route {
  /**
   * The callers that may use the route. With `anybody`, no token is needed. With `readers`, the caller must be
   * authorised to read the server's status.
   */
  readonly for: 'anybody' | 'readers'
  /**
   * Whether an admin of the group `main` may use the route of every group. Such a token gains nothing by that, because
   * it can let a host join.
   */
  readonly isForClusterAdmin?: boolean
  /** Default: GET. */
  readonly method?: 'GET' | 'POST'
  /** Whether the response is a stream, which a HEAD request must not start. */
  readonly isStream?: boolean
  /** Whether the route is an action of the dashboard. It takes JSON, and no other web page may call it. */
  readonly isPageAction?: boolean
  /**
   * If set, every request to this route is recorded in the audit log under this action name. By default, only refusals
   * are recorded.
   */
  readonly audit?: AuditAction
  /** Whether the route records its refusals itself, because it identifies callers in its own way. */
  readonly auditsItself?: boolean
  /** Handles the request. A thrown error is sent with status 500. */
  answer(call: Call): void | Promise<void>
  /** Only for a route that checks tokens itself: takes a request for a WebSocket. */
  webSocket?(offer: WebSocketOffer): Promise<void>
  /** Only for the route at `HTTP2_PATH`: starts a new HTTP/2 connection, and serves its gRPC calls. */
  http2?(connection: Http2Connection): Promise<void>
}

/**
 * The path under which the route for HTTP/2 connections is registered. `*` is the request target in the HTTP/2 preface,
 * and no request is routed to this path.
 * @internal
 */
export const HTTP2_PATH = '*'
