// Authenticates HTTP callers (PROTOCOL 10): a server by its certificate, a person or an application by a
// token.
import { NO_TOKEN, type GroupName } from '@coppice/protocol'
import type { Asker, CallerCredentials } from '@coppice/runtime/server'
import type { ObservedServer } from '../observed-server.js'
import type { IncomingMessage } from './node-types.js'

/** @internal The HTTP status and the message of a refusal. */
export interface HttpRefusal {
  readonly status: 401 | 403 | 503
  readonly words: string
}

/**
 * The HTTP header in which a server passes on a caller's token when it forwards that caller's request. The forwarded
 * request has only the rights of that token.
 */
const FOR = 'coppice-for'

/** The credentials of a request. The token is a bearer token, or the password of basic authentication. */
export function shownBy({ headers }: IncomingMessage, { peer, secure }: Asker, group: GroupName): CallerCredentials {
  const other = headers[FOR]
  if (typeof other === 'string') return { peer: undefined, secure, group, token: other }
  const [kind = '', secret = ''] = (headers.authorization ?? '').split(/ +/)
  return { peer, secure, group, token: tokenIn(kind.toLowerCase(), secret) }
}

/** The headers with which a server forwards a caller's request to another server. */
export function askingFor({ peer, token }: CallerCredentials): Record<string, string> {
  return peer !== undefined && peer.role !== 'client' ? {} : { [FOR]: token }
}

function tokenIn(kind: string, secret: string): string {
  if (kind === 'bearer') return secret
  if (kind !== 'basic') return ''
  const pair = Buffer.from(secret, 'base64').toString()
  return pair.slice(pair.indexOf(':') + 1).trim()
}

/** @internal Whether the caller is a server of the cluster, or an operator on its host. */
export function isServer({ peer }: CallerCredentials): boolean {
  return peer !== undefined && peer.role !== 'client'
}

/** Why the caller may not read this server's status; undefined when it may. */
export async function refusalOf(who: CallerCredentials, server: ObservedServer): Promise<HttpRefusal | undefined> {
  if (server.door() !== 'closed') return undefined
  if (!isServer(who) && who.token === '') return { status: 401, words: NO_TOKEN }
  const answer = await server.ask(who, { kind: 'status', requestId: 1 })
  // Every valid token may read the status, so this one is unknown, revoked or expired.
  if (answer.kind === 'denied') return { status: 401, words: answer.message }
  // An empty `version` marks the placeholder status that is returned when no member can currently verify the token. An
  // empty id would not identify this case, because a config server includes its id even in the placeholder.
  if (answer.kind === 'statusAnswer' && answer.status.version === '') return { status: 503, words: answer.status.note }
  return undefined
}
