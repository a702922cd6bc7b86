// The HTTP requests on a server's port, and their senders.
import type { ServerConnection } from '../http2/core/connection.ts'
import type { RequestHead } from '../http2/core/request-head.ts'
import type { IncomingMessage, ServerResponse, Socket } from '../../process/node-types.ts'
import type { CertificateName } from '../tls/certificate-name.ts'

/** The headers that concern one HTTP/1.1 connection. They are not relayed, and HTTP/2 forbids them. */
export const CONNECTION_HEADERS: ReadonlySet<string> = new Set([
  'connection',
  'keep-alive',
  'proxy-connection',
  'transfer-encoding',
  'upgrade',
])

export function isGrpc(method: string | undefined, contentType = ''): boolean {
  return method === 'POST' && contentType.startsWith('application/grpc')
}

/** The media type of a request's body, in lower case and without parameters such as the charset. */
export function mediaTypeOf({ headers }: IncomingMessage): string {
  return (headers['content-type'] ?? '').split(';', 1)[0]!.trim().toLowerCase()
}

/** The socket of a request's connection. Over HTTP/2, `request.socket` is only the request's stream. */
export function connectionOf({ socket }: IncomingMessage): Socket {
  return (socket as { readonly connectionSocket?: Socket }).connectionSocket ?? socket
}

/** The identity that an HTTP client has shown on its connection. */
export interface Asker {
  /** The name in the client's verified certificate. */
  readonly peer?: CertificateName | undefined
  readonly secure: boolean
  /**
   * Whether the Host header is an IP address or a name that the server knows. A request with any other name may be a
   * DNS rebinding attack, in which a malicious web page reaches this server through a user's browser.
   */
  readonly byOwnName: boolean
  /** Whether the request comes from a web page that this server has not served. */
  readonly isOtherPage?: boolean
  /** Reports that the caller has shown a valid token or needs none, which lifts the limits on anonymous connections. */
  readonly authenticated?: (() => void) | undefined
}

/** Handles an HTTP request. Returns false if there is no route for its path. */
export interface OnRequest {
  (request: IncomingMessage, response: ServerResponse, asker: Asker): boolean
  /** Offers a new HTTP/2 connection to the gRPC server, which must start it. Returns false if there is none. */
  readonly http2?: (connection: Http2Connection) => boolean
  /** Offers a WebSocket to the route of its path. Returns false if there is none, so it is for the wire protocol. */
  readonly webSocket?: (offer: WebSocketOffer) => boolean
}

/** A request for a WebSocket that has passed the listener's checks. The route must accept or refuse it. */
export interface WebSocketOffer {
  readonly request: IncomingMessage
  /** As in `Asker`. */
  readonly authenticated: () => void
  /** Completes the handshake, with the subprotocol `protocol` if the client has offered it. Undefined if that fails. */
  accept(options: { readonly maxMessageBytes: number; readonly protocol: string }): TextSocket | undefined
  /** `reason` becomes a part of the status line. */
  refuse(status: number, reason: string): void
}

/** An accepted WebSocket. Its end is the event `close` of the request's socket. */
export interface TextSocket {
  /** Nothing is read from the client before this is called, and then only as fast as the messages are taken. */
  messages(): AsyncIterable<Uint8Array>
  /** Sends a text message, or a part of one. Returns false if the caller must wait for the socket to drain. */
  send(text: Uint8Array, endsMessage: boolean): boolean
  close(code: number): void
}

/** An accepted connection that has begun with the HTTP/2 preface. */
export interface Http2Connection {
  /** The listener destroys the socket when the listener is closed. */
  readonly socket: Socket
  readonly core: ServerConnection
  /** The name in the client's certificate, if the cluster's CA has signed it. */
  readonly peer: CertificateName | undefined
  /**
   * Returns the reason why requests on this connection must be rejected, or undefined. The result can change, so call
   * this for every request.
   */
  refusal(): string | undefined
  /** Marks the client as legitimate, so that its connection is not dropped to make room for others. */
  authenticated(): void
  /** Begins to read. Requests that are not gRPC go to the server's routes. */
  start(onCall?: OnGrpcCall): void
  /** Must be called after `core` has been given something to send. */
  flushSoon(): void
  /** Stops accepting requests. The connection closes with its last response. */
  drain(): void
}

/** Starts a gRPC call. Returns undefined if the call has been answered already. */
export type OnGrpcCall = (id: number, head: RequestHead) => StreamHandler | undefined

/** Receives the events of one HTTP/2 stream (see `StreamEvent`). */
export interface StreamHandler {
  /** Whether the caller waits for the check of its password, and so cannot have shown a valid token yet. */
  readonly isLoggingIn?: boolean
  onData(bytes: Uint8Array): void
  onEnd(): void
  onDrain(): void
  onClosed(): void
  /** The server is stopping, so a response that could go on indefinitely must end. */
  onDraining(): void
}
