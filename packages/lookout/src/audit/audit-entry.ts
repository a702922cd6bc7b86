// The entries of the audit log. They contain no keys, values or secrets.
import { isCertificateToken, tokenHash, userOfToken } from '@coppice/runtime'
import type { CallerCredentials } from '@coppice/runtime/server'

/** @internal The identity of a caller. */
export interface Actor {
  /**
   * The kind of caller. `server` means that the caller presented a server's certificate, which an operator on that
   * server's host also uses.
   */
  readonly kind: 'server' | 'token' | 'user' | 'anonymous'
  /** The calling server's id, the name that a user has given, or the token's name if the recording server knows it. */
  readonly name?: string | undefined
  /** Identifies the secret of a token: the first 16 hex digits of its SHA-256. */
  readonly fingerprint?: string | undefined
  /** The caller's network address. */
  readonly address: string
}

/** @internal One line of the audit log. */
export interface AuditEntry {
  /** ISO 8601, by the clock of `server`. */
  readonly time: string
  readonly server: string
  readonly group: string
  readonly actor: Actor
  /**
   * The audited action, for example `token.create` or `members.change`. The value is `request` for a refused request
   * that would not have changed any configuration.
   */
  readonly action: string
  /** `denied`: the caller was not authorised. `unknown`: the caller disconnected before the result was known. */
  readonly outcome: 'ok' | 'failed' | 'denied' | 'unknown'
  readonly details?: Readonly<Record<string, unknown>> | undefined
  /** The number of refusals that the rate limit dropped since the previous entry. */
  readonly suppressed?: number
}

const FINGERPRINT_CHARS = 16

export function fingerprintOf(hash: string): string {
  return hash.slice(0, FINGERPRINT_CHARS)
}

/** @internal */
export function actorOf({ peer, token }: Pick<CallerCredentials, 'peer' | 'token'>, address: string): Actor {
  // A server that presents the token of a client certificate acts for that client.
  if (peer !== undefined && peer.role !== 'client' && !isCertificateToken(token))
    return { kind: 'server', name: peer.id, address }
  if (token === '') return { kind: 'anonymous', address }
  const user = userOfToken(token)
  if (user !== undefined) return { kind: 'user', name: user, address }
  return { kind: 'token', fingerprint: fingerprintOf(tokenHash(token)), address }
}

/** The address without its port, which changes with every connection. */
export function hostOf({ address }: Pick<Actor, 'address'>): string {
  return address.replace(/:\d+$/, '')
}
