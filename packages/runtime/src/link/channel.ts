// What a link stands on: one connection that carries whole frames, both ways, in order. Over TCP it
// is a WebSocket (ws-channel.ts).
import type { Connect } from '../http/client.js'
import type { Knock } from '../websocket/probe-port.js'
import type { CertificateName } from '../tls/certificate-name.js'
import type { OnRequest } from '../http/request.js'
import type { Door } from '../tls/credentials.js'

/** One connection below a link: whole frames, both ways, in order. */
export interface Channel {
  /** Set by the link, before the turn ends in which it got the channel. */
  owner: ChannelOwner
  /** Whether it is encrypted; a dialed one knows when it is open. */
  readonly secure?: boolean | undefined
  /** Who the other end has proved to be by its certificate. */
  readonly peer?: CertificateName | undefined
  /** On a dialed channel: the fingerprints of the CAs that this end trusts, if they are fixed. */
  readonly trusts?: readonly string[] | undefined
  /** Bytes sent and not yet taken by the kernel. */
  readonly bufferedBytes: number
  /** Sends one frame, which nobody changes afterwards. `sent` is called when the kernel has it. */
  send(frame: Uint8Array, sent?: () => void): void
  /** What is sent from here on leaves with `uncork`, in one piece. */
  cork(): void
  uncork(): void
  /**
   * Ends in order: what was sent still arrives, and what the other end sent before it answers is
   * still heard.
   */
  close(code: number, reason: string): void
  /** Ends at once. */
  cut(): void
  /** Of an accepted one: whoever is at the other end is served, and makes room for nobody. */
  admit?(): void
}

/** Who hears of a channel. */
export interface ChannelOwner {
  /** Of a dialed channel: frames may be sent. An accepted one is open from the beginning. */
  onOpen(): void
  /**
   * The frame is the owner's if it is one that whoever gets it may keep (`isUsedAtOnce`), else it
   * is lent for the call.
   */
  onFrame(frame: Uint8Array, isBinary: boolean): void
  /** The kernel has taken what was buffered. */
  onDrain(): void
  /** Why `onClose` follows; `refused`: one end does not believe or admit the other. */
  onError(reason: string, refused?: boolean): void
  /** Once; nothing comes afterwards. */
  onClose(code: number, reason: string): void
}

/**
 * Begins to connect; what goes wrong comes as `onError` and `onClose`. Throws for what is not an
 * address. `path` is that of the WebSocket's URL; default `/`.
 */
export type Dial = (address: string, path?: string) => Channel

/**
 * For an address that a client asks a server to relay to: the addresses to try, or `self` if it is the server's
 * own. An address that belongs to no server of the cluster has none.
 */
export type RelayTargets = (address: string) => readonly string[] | 'self'

/** Hears who was refused before any hello, and why. */
export type OnRefused = (from: string, reason: string) => void

/** Somebody who accepts connections. */
export interface Listener {
  /** host:port as bound. */
  readonly address: string
  /** Why no further client is taken now; undefined: there is room. */
  full?(): string | undefined
  close(): Promise<void>
}

/** Whom a server admits, and when that changes. */
export interface Doorkeeper {
  readonly door: Door
  /** From when until when the certificate counts that is shown, ms since 1970; undefined: there is none. */
  readonly certificate?: { readonly notBeforeMs: number; readonly notAfterMs: number } | undefined
  /** Why what was changed last is not used. */
  readonly problem?: string | undefined
  /** Calls `run` after each change; answers how to end that. */
  onChange(run: () => void): () => void
}

/** How a server reaches others and is reached. */
export interface Transport {
  readonly dial: Dial
  /** The same on behalf of a caller: nothing is shown of the server. Undefined: it speaks for nobody. */
  readonly dialForCallers?: Dial | undefined
  /** Reaches other servers by HTTP; undefined: it cannot. */
  readonly connect?: Connect | undefined
  /** Whether anybody listens at an address; undefined: it cannot tell. */
  readonly knock?: ((address: string) => Promise<Knock>) | undefined
  /** undefined: everybody is admitted. */
  readonly doorkeeper?: Doorkeeper | undefined
  /**
   * Gives every connection to `onChannel`, with words for whom it comes from, and tells `onRefused`
   * of those that it does not let speak. `onRequest` answers HTTP requests, where there are some.
   * Rejects with a StartupError naming a port that is taken.
   */
  listen(
    address: string,
    onChannel: (channel: Channel, from: string) => void,
    onRefused?: OnRefused,
    onRequest?: OnRequest,
    relayTargets?: RelayTargets,
  ): Promise<Listener>
}
