// The entries of the audit log. They contain no keys, values or secrets.
import { tokenFingerprint } from '@coppice/protocol/internal/helpers'
import type { Actor } from '@coppice/protocol/internal/routes'
import type { CallerCredentials } from '@coppice/runtime/server'
import { identityOf } from '@coppice/runtime/internal/helpers'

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
