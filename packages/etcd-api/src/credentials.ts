// Finds the access token of a request.
import type { TLSSocket } from 'node:tls'
import type { GroupAccess } from '@coppice/replica/server'
import { certificateFrom, isCertificateToken, userOfToken } from '@coppice/runtime'
import { proofOf, presentedIn } from '@coppice/runtime/internal/helpers'
import type { CallerCredentials } from '@coppice/runtime/server'
import { invalidToken } from './errors.ts'
import type { Socket } from './node-types.ts'

/** The connections whose client certificate has been reported. */
const reported = new WeakSet<Socket>()

/**
 * Returns the access token that a connection's client certificate represents, or '' if there is none. The first call for
 * a connection also reports the certificate's expiry.
 */
export function tokenOfConnection(access: GroupAccess, socket: Socket): string {
  const { token = '', user, name } = proofOf(socket) ?? {}
  if (token === '' || reported.has(socket)) return token
  reported.add(socket)
  const { validFrom, validTo } = certificateFrom(socket as TLSSocket)!
  const client = user === undefined ? `token ${name!.id}` : `user ${user}`
  const validity = { notBeforeMs: Date.parse(validFrom), notAfterMs: Date.parse(validTo) }
  if (!socket.destroyed) socket.once('close', access.countCertificate({ client, ...validity }))
  return token
}

/**
 * Returns the token in an authorization header, or ''. etcd's clients send only the token, while other clients put a
 * scheme such as `Bearer` before it.
 */
export function tokenOfHeader(header = ''): string {
  if (header === '') return ''
  const token = presentedIn(header).secret
  // Reject a certificate token (the token that stands for a client certificate) in a header. Such a token is derived
  // from a public key, so anyone could send it. Only the TLS handshake proves that the caller has the private key.
  if (isCertificateToken(token)) throw invalidToken('this token is valid only as a client certificate')
  return token
}

/** Returns the user whose certificate the token stands for, or undefined for any other token. */
export function certifiedUserOf(token: string): string | undefined {
  return isCertificateToken(token) ? userOfToken(token) : undefined
}

/** Returns the credentials with which the gateway asks its own replica on behalf of a caller. */
export function callerOf({ id, group }: GroupAccess, token: string): CallerCredentials {
  // A token that stands for a client certificate is accepted only from a server that has verified the certificate. For
  // such a token, this server therefore presents its own identity, as it does on its connections to the group.
  const peer = isCertificateToken(token) ? ({ cluster: '', role: 'replica', id } as const) : undefined
  return { peer, secure: true, token, group }
}
