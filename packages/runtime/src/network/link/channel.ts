// The layer below a link: one connection that carries whole frames in both directions, in order. Over TCP it is a
// WebSocket (ws-channel.ts).
import type { Clock, ServerList } from '@coppice/protocol'
import type { Connect } from '../http/client.ts'
import type { ChangingClientTrust } from '../tls/client-trust.ts'
import type { PortState } from '../websocket/probe-port.ts'
import type { CertificateName } from '../tls/certificate-name.ts'
import type { OnRequest } from '../http/request.ts'
import type { Credentials, AuthMode } from '../tls/credentials.ts'

/** The connection that carries a link. It transmits whole frames in both directions, in order. */
export interface Channel {
  /**
   * The receiver of the channel's events. The link must set this field in the same event loop turn in which it gets the
   * channel.
   */
  owner: ChannelOwner
  /** Whether the channel is encrypted. For a dialed channel, the value is known only after the channel has opened. */
  readonly secure?: boolean | undefined
  /** True if the channel's bytes cross a network without TLS. Such a channel never carries a token. */
  readonly isPlaintext?: boolean | undefined
  /** Whether the other end is in this process. */
  readonly isLocal?: boolean | undefined
  /** @internal On an accepted channel: whether a server has opened it, even if its certificate grants no rights. */
  readonly isFromServer?: boolean
  /** @internal On an accepted channel: whether a server has opened it to carry other channels. */
  readonly isTunnel?: boolean
  /** @internal Whether the channel closes by itself when the other end is silent, so that its link needs no timeout. */
  readonly detectsSilence?: boolean
  /** The name in the verified certificate of the other end. */
  readonly peer?: CertificateName | undefined
  /** On a dialed channel: the fingerprints of the CAs that this end trusts, if they are fixed. */
  readonly trusts?: readonly string[] | undefined
  /** On a dialed channel: its place in the queue of this process's TLS handshakes. */
  readonly slot?: { readonly progress: number | undefined }
  /** Bytes sent and not yet taken by the kernel. */
  readonly bufferedBytes: number
  /** The bytes that the socket has received, including those that TLS cannot decrypt yet. */
  readonly socketBytes?: number
  /** Sends one frame, which the caller must not modify afterwards. `sent` is called when the kernel has accepted it. */
  send(frame: Uint8Array, sent?: () => void): void
  /** @internal Like `send`, for a frame that consists of these parts. */
  sendParts?(parts: readonly Uint8Array[], sent?: () => void): void
  /** Buffers the frames that follow until `uncork`, which writes them together. */
  cork(): void
  uncork(): void
  /**
   * Closes the channel gracefully. Frames that this end has already sent still arrive. This end also continues to
   * receive frames until the other end confirms the close.
   */
  close(code: number, reason: string): void
  /** Closes immediately. */
  cut(): void
  /**
   * Marks an accepted channel as authenticated. At the connection limit, only unauthenticated channels are evicted to
   * make room for new connections.
   */
  admit?(): void
  /** @internal Whether an accepted channel may use a user's login. It is then closed when that no longer holds. */
  admitsPassword?(): boolean
  /** Whether received bytes wait to be handled, because the process is short of time or memory for them. */
  readonly isBehind?: boolean
  /** Stops or resumes reading. Frames that were already read may still be delivered. */
  setBlocked?(isBlocked: boolean): void
  /** Exempts an accepted channel from taking turns with the clients, because the other end is a server. */
  prioritize?(): void
}

/** The receiver of a channel's events. */
export interface ChannelOwner {
  /** Called when a dialed channel is ready to send. An accepted channel is open from the start. */
  onOpen(): void
  /**
   * Called for each received frame. A frame of a kind that is processed at once (see `isUsedAtOnce`) is valid only
   * during the call. The receiver may keep other messages.
   */
  onFrame(frame: Uint8Array, isBinary: boolean): void
  /** Called after the frames of each socket read. `isPartial` is true if the read ended within a frame. */
  onRead?(isPartial: boolean): void
  /** Called when the kernel has accepted all buffered bytes. */
  onDrain(): void
  /**
   * Gives the reason for the `onClose` that follows. `refused` is true if one end does not trust or admit the other.
   */
  onError(reason: string, refused?: boolean): void
  /** Called once, as the last event. */
  onClose(code: number, reason: string): void
}

/**
 * Starts to connect. Failures are reported through `onError` and `onClose`. Throws for an invalid address. `path` is
 * the path of the WebSocket's URL; default `/`.
 */
export type Dial = {
  (address: string, path?: string): Channel
  /**
   * Set on the dials that a server gives to its internal clients. Every client with such a dial follows this list.
   * @internal
   */
  readonly servers?: ServerList
  /**
   * The clock of the clients that use this dial, in a test that skips time.
   * @internal
   */
  readonly clock?: Clock | undefined
}

/**
 * Returns the addresses to try when a client asks this server to relay to `address`. Returns `self` if `address` is
 * this server's own address, and an empty list if `address` belongs to no server of the cluster.
 */
export type RelayTargets = (address: string) => readonly string[] | 'self'

/** Called with the reason when a connection is refused before its handshake. */
export type OnRefused = (from: string, reason: string, code?: string) => void

/** A socket that accepts connections. */
export interface Listener {
  /** host:port as bound. */
  readonly address: string
  /** The reason why no more clients are accepted, or undefined if there is capacity. */
  full?(): string | undefined
  close(): Promise<void>
}

/** A server's authentication mode and certificate, with notification of changes. */
export interface AuthState {
  readonly authMode: AuthMode
  /** The validity period of the server's certificate, in ms since 1970; undefined without a certificate. */
  readonly certificate?: { readonly notBeforeMs: number; readonly notAfterMs: number } | undefined
  /**
   * The reason why the server could not load its changed TLS credentials; undefined if the newest credentials are in
   * use.
   */
  readonly problem?: string | undefined
  /** Calls `run` after each change. Returns a function that unsubscribes. */
  onChange(run: () => void): () => void
}

/** The way in which a server dials others and accepts connections. A program only passes it to a server. */
export interface Transport {
  /** @internal */
  readonly dial: Dial
  /**
   * Dials on behalf of a client, without the rights of the server's certificate. Undefined if the transport does not
   * support this.
   * @internal
   */
  readonly dialForCallers?: Dial | undefined
  /** @internal Dials for a client inside this server, with the server's certificate. Default: `dial`. */
  readonly dialAsServer?: Dial | undefined
  /** @internal Like `dialAsServer`, but a server with a certificate never falls back to a plain connection. */
  readonly dialWithTls?: Dial | undefined
  /** @internal Connects to other servers for HTTP. Undefined if the transport does not support this. */
  readonly connect?: Connect | undefined
  /** @internal Prepares for dialing an address later, by resolving its host name. */
  readonly prefetch?: ((address: string) => void) | undefined
  /** @internal Probes whether a process listens at an address. Undefined if the transport does not support this. */
  readonly knock?: ((address: string, timeoutMs?: number) => Promise<PortState>) | undefined
  /**
   * The server's certificate and key, if it has any.
   * @internal
   */
  readonly credentials?: Credentials | undefined
  /** @internal What the cluster requires of the certificates of its users. */
  readonly clientTrust?: ChangingClientTrust | undefined
  /** @internal Undefined if every client is admitted. */
  readonly authState?: AuthState | undefined
  /**
   * Starts to listen. Each accepted connection is passed to `onChannel`, with a description of its origin. Rejected
   * connections are reported to `onRefused`. `onRequest` handles HTTP requests, if the transport supports HTTP. Rejects
   * with a StartupError if the port is in use.
   * @internal
   */
  listen(
    address: string,
    onChannel: (channel: Channel, from: string) => void,
    onRefused?: OnRefused,
    onRequest?: OnRequest,
    relayTargets?: RelayTargets,
  ): Promise<Listener>
}
