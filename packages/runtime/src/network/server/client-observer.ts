// The hooks through which a server audits its client connections. Successful reads and writes never call these hooks.
import type { Message } from '@coppice/protocol'
import type { CallerCredentials } from './caller.ts'

/** A client that has completed its handshake. */
export interface ObservedClient {
  readonly shown: CallerCredentials
  /** The remote host:port. */
  readonly address: string
  /** Whether a server has opened the connection, for itself or for a caller of its HTTP routes or its etcd API. */
  readonly isFromServer?: boolean
  /**
   * The fingerprints of the CAs that the client trusts, according to its handshake. Undefined without TLS.
   */
  readonly trusts: readonly string[] | undefined
}

/** Receives the security-relevant events of one client connection. */
export interface ClientObserver {
  /** The client was admitted: it needs no token, or its token was accepted. */
  onServed(): void
  /** The client sent a request that may change the cluster's configuration or its tokens. */
  onAdminRequest(message: Message): void
  /** The server sent the result of an admin or token request, or refused any request for lack of authorisation. */
  onOutcome(message: Message): void
  onClose(): void
}

export function isAdminRequest({ kind }: Message): boolean {
  return kind === 'tokens' || kind === 'admin' || kind === 'changeConfigServers'
}

export function isAuditedOutcome(message: Message): boolean {
  switch (message.kind) {
    case 'denied':
    case 'adminAnswer':
    case 'tokensAnswer':
      return true
    case 'refused':
    case 'watchEnd':
      return message.reason === 'denied'
    default:
      return false
  }
}
