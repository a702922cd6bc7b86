// Authenticates HTTP callers (PROTOCOL 10): a server by its certificate, and a person or an application by a token, a
// password or a client certificate.
import { NO_TOKEN, type GroupName } from '@coppice/protocol'
import type { ClusterRole } from '@coppice/protocol/internal/helpers'
import { isCertificateToken } from '@coppice/runtime'
import {
  admitsPassword,
  isLoginToken,
  isRandomToken,
  proofOf,
  isServer,
  presentedIn,
  showsServerCertificate,
} from '@coppice/runtime/internal/helpers'
import type { Asker, CallerCredentials, ObservedServer, HttpRefusal } from '@coppice/runtime/server'
import { itself } from '../ask-itself.ts'
import type { IncomingMessage } from './node-types.ts'

/**
 * The HTTP header in which a server passes on a caller's token when it forwards that caller's request. The forwarded
 * request has only the rights of that token.
 */
const FOR = 'coppice-for'

/** The header in which a server passes on the address of the caller for whom it logs in. */
export const FROM = 'coppice-from'

/** The credentials of a request. A token or a password in its headers takes precedence over a client certificate. */
export function shownBy(
  { headers, socket }: IncomingMessage,
  { peer, secure }: Asker,
  server: ObservedServer,
  group: GroupName,
): CallerCredentials {
  const other = headers[FOR]
  // The token of a client certificate counts only together with the name of the server that has verified it.
  if (typeof other === 'string')
    return { peer: isCertificateToken(other) ? peer : undefined, secure, group, token: other }
  const { scheme, secret } = presentedIn(headers.authorization)
  const token = scheme === 'bearer' || scheme === 'basic' ? secret.trim() : ''
  const certified = token === '' ? proofOf(socket)?.token : undefined
  return certified === undefined ? { peer, secure, group, token } : { ...itself(server), group, token: certified }
}

/** Returns the user's name and password, unless the request has a token in place of a password. */
export function passwordIn({ headers }: IncomingMessage): { name: string; password: string } | undefined {
  const { name, secret } = presentedIn(headers.authorization)
  const isToken = isRandomToken(secret.trim()) || isLoginToken(secret.trim())
  return name === '' || secret === '' || isToken || FOR in headers ? undefined : { name, password: secret }
}

/** The caller's host and port. */
export function addressOf({ headers, socket }: IncomingMessage): string {
  const passed = headers[FROM]
  if (typeof passed === 'string' && showsServerCertificate({ peer: proofOf(socket)?.name })) return passed
  return `${socket.remoteAddress}:${socket.remotePort}`
}

/** Whether the request relies on a password on a connection that needs a client certificate for that. */
export function lacksCertificate(request: IncomingMessage, { token }: CallerCredentials): boolean {
  return (isLoginToken(token) || passwordIn(request) !== undefined) && !admitsPassword(request.socket)
}

/** The headers with which a server forwards a caller's request to another server. */
export function askingFor(who: CallerCredentials): Record<string, string> {
  return isServer(who) ? {} : { [FOR]: who.token }
}

/** Whether a caller whom `server` has admitted needs no token, or has one with one of these roles. */
export function reachesAllGroups(
  who: CallerCredentials,
  server: ObservedServer,
  roles: readonly ClusterRole[],
): boolean {
  if (server.authMode() !== 'closed' || isServer(who)) return true
  const role = server.tokens?.clusterRoleOf(who)
  return role !== undefined && roles.includes(role)
}

/** Why the caller may not read this server's status; undefined when it may. */
export async function refusalOf(who: CallerCredentials, server: ObservedServer): Promise<HttpRefusal | undefined> {
  if (server.authMode() !== 'closed') return undefined
  if (!isServer(who) && who.token === '') return { status: 401, words: NO_TOKEN }
  const answer = await server.ask(who, { kind: 'status', requestId: 1 })
  // Every valid token may read the status, so this one is unknown, revoked or expired.
  if (answer.kind === 'denied') return { status: 401, words: answer.message }
  // An empty `version` marks the placeholder status that is returned when no member can currently verify the token. An
  // empty id would not identify this case, because a config server includes its id even in the placeholder.
  if (answer.kind !== 'statusAnswer' || answer.status.version !== '') return undefined
  // Only a group's members can verify its tokens, and a caller without a valid token must not learn which groups exist.
  const doubt = who.group === server.group ? '' : `; or the group ${who.group} is unknown`
  return { status: 503, words: answer.status.note + doubt }
}
