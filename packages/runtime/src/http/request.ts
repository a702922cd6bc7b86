// HTTP requests on the port of a server that are no links, and who sends them.
import type { IncomingMessage, ServerResponse, Socket } from '../process/node-types.js'
import type { CertificateName } from '../tls/certificate-name.js'

/** What a connection has shown of whoever asks by HTTP. */
export interface Asker {
  /** Who it has proved to be by its certificate. */
  readonly peer?: CertificateName | undefined
  readonly secure: boolean
  /**
   * The server was called by an address, or by a name that it knows. Under another name the page of a
   * stranger may ask, in the browser of somebody who can reach this server.
   */
  readonly byOwnName: boolean
}

/** Answers an HTTP request; false: there is nothing at its path here. */
export interface OnRequest {
  (request: IncomingMessage, response: ServerResponse, asker: Asker): boolean
  /** Takes over an HTTP/2 connection. Returns false if nothing here serves HTTP/2. */
  readonly http2?: (connection: Http2Connection) => boolean
}

/** An accepted connection that has begun with the HTTP/2 preface. */
export interface Http2Connection {
  /** The preface is still unread. The listener destroys the socket when it closes. */
  readonly socket: Socket
  /** The name in the client's certificate, if the cluster's CA has signed it. */
  readonly peer: CertificateName | undefined
  /** Returns why requests on this connection must be rejected. That can change, so ask for every request. */
  refusal(): string | undefined
  /** Marks the client as legitimate, so that its connection is not dropped to make room for others. */
  authenticated(): void
}
