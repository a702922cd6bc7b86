// An HTTP route on a server's port.
import type { Http2Connection, CallerCredentials } from '@coppice/runtime/server'
import type { IncomingMessage, ServerResponse } from './node-types.js'

/** One request. */
export interface Call {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  /** Only the path and the query come from the caller. */
  readonly url: URL
  readonly who: CallerCredentials
  /** The route may add fields to this object, which becomes the `details` of the request's audit entry. */
  readonly auditDetails?: Record<string, unknown>
}

/** The handler of one path. */
export interface Route {
  /**
   * `anybody` needs no token. `readers` must be allowed to request the server's status.
   */
  readonly for: 'anybody' | 'readers'
  /** Default: GET. */
  readonly method?: 'GET' | 'POST'
  /** The action under which every request is recorded in the audit log. By default, only refusals are recorded. */
  readonly audit?: string
  /** Handles the request. A thrown error is sent with status 500. */
  answer(call: Call): void | Promise<void>
  /** Only for the route at `HTTP2_PATH`: takes over an HTTP/2 connection. */
  http2?(connection: Http2Connection): Promise<void>
}

/**
 * The path of the route that serves HTTP/2. It is the request target in the HTTP/2 preface, and no HTTP/1.1 request is
 * routed to it.
 */
export const HTTP2_PATH = '*'

export { sendJson, sendText } from '@coppice/runtime/server'
