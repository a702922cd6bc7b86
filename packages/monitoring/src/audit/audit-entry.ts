// The entries of the audit log. They contain no keys, values or secrets.
import { tokenFingerprint } from '@coppice/protocol/internal/helpers'
import type { CallerCredentials, Identity } from '@coppice/runtime/server'
import { identityOf } from '@coppice/runtime/internal/helpers'

/** @internal The identity of a caller, and its address. */
export interface Actor extends Pick<Identity, 'kind' | 'name'> {
  /** Identifies the secret of a token: the first 16 hex digits of its SHA-256. Malformed tokens have none. */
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

/** @internal */
export function actorOf(who: Pick<CallerCredentials, 'peer' | 'token'>, address: string): Actor {
  const { hash, ...identity } = identityOf(who)
  return hash === undefined ? { ...identity, address } : { ...identity, fingerprint: tokenFingerprint(hash), address }
}

/** The same text for all connections of one caller from one host. */
export function keyOfActor(actor: Actor): string {
  return JSON.stringify([actor.kind, actor.fingerprint ?? actor.name, hostOf(actor)])
}

/** The address without its port, which changes with every connection. */
function hostOf({ address }: Pick<Actor, 'address'>): string {
  return address.replace(/:\d+$/, '')
}
