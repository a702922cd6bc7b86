// Finds the access token of a request.
import type { TLSSocket } from 'node:tls'
import type { GroupAccess } from '@coppice/replica/server'
import { certificateFrom, certificateToken, isCertificateToken, type CertificateName } from '@coppice/runtime'
import { certifiedUser, userCertificateToken, userOfToken } from '@coppice/runtime'
import type { CallerCredentials } from '@coppice/runtime/server'
import { invalidToken } from './errors.js'
import type { Socket } from './node-types.js'

/** The tokens of the connections that have a client certificate. */
const tokensBySocket = new WeakMap<Socket, string>()

/**
 * Returns the access token that a connection's client certificate represents, or '' if there is none. The first call for
 * a connection also reports the certificate's expiry.
 */
export function tokenOfConnection(access: GroupAccess, socket: Socket, peer: CertificateName | undefined): string {
  const user = certifiedUser(socket)
  // `peer` is set only if the cluster's CA has signed the certificate. A server's certificate grants no access here.
  if (user === undefined && peer?.role !== 'client') return ''
  const known = tokensBySocket.get(socket)
  if (known !== undefined) return known
  const { publicKey, validFrom, validTo } = certificateFrom(socket as TLSSocket)!
  const token = user === undefined ? certificateToken(publicKey) : userCertificateToken(user)
  tokensBySocket.set(socket, token)
  const client = user === undefined ? `token ${peer!.id}` : `user ${user}`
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
  const [first = '', second] = header.trim().split(/\s+/)
  const scheme = first.toLowerCase()
  let token = second ?? (scheme === 'bearer' || scheme === 'basic' ? '' : first)
  if (scheme === 'basic') {
    const pair = Buffer.from(token, 'base64').toString()
    token = pair.slice(pair.indexOf(':') + 1)
  }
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
