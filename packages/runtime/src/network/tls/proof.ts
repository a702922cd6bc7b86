// A proof is the verified identity of the other end of a socket. A TLS socket without a certificate has a proof without
// a name; a plain socket has no proof.
import type { Socket, TLSSocket, X509Certificate } from '../../process/node-types.ts'
import { wallMs } from '../../process/time/timers.ts'
import { nameIn, type CertificateName } from './certificate-name.ts'
import { certificateToken, userCertificateToken } from './certificate-token.ts'
import { fingerprintOf } from './pem.ts'
import { commonNameOf, issuerOf, type TrustedCas } from './user-cas.ts'

export interface Proof {
  readonly name: CertificateName | undefined
  /** The Common Name of a certificate from a CA for users. Such a certificate never gives a `name`. */
  readonly user?: string | undefined
  /** The access token that the certificate of a client or of a user stands for. */
  readonly token?: string | undefined
  /** See `admitsPassword`. It is set if a client has presented no certificate. */
  readonly admitPassword?: (() => boolean) | undefined
  /** Set if a server has opened the connection for one of its callers. Its certificate then gives no `name`. */
  readonly isForCaller?: true
}

/**
 * The ALPN protocol of a server that connects for one of its callers. The server's certificate then grants no rights, and
 * only shows that the server has applied `admitsPassword` to the caller.
 */
export const FOR_CALLER = 'coppice-caller'

/** The ALPN protocol of a server that opens a tunnel for the clients inside it. */
export const TUNNEL = 'coppice-tunnel'

/** Why a password is not enough. */
export const NEEDS_CERTIFICATE = 'this cluster accepts the password of a user only together with a client certificate'

/** The other end of a dialed connection has failed verification. */
export class NotProved extends Error {}

const proofs = new WeakMap<Socket, Proof>()

export function proofOf(socket: Socket): Proof | undefined {
  return proofs.get(socket)
}

/**
 * Whether a user may log in with a password on this connection, or use such a login. If so, the connection is
 * closed as soon as that no longer holds.
 */
export function admitsPassword(socket: Socket): boolean {
  return proofs.get(socket)?.admitPassword?.() ?? true
}

/** Gives a resumed TLS session, or a stream of a connection, the identity that the full handshake has proved. */
export function inheritProof(socket: TLSSocket, proof: Proof): void {
  proofs.set(socket, proof)
}

const shown = new WeakMap<TLSSocket, X509Certificate | undefined>()

/**
 * The certificate of the other end, with its issuers. The result is cached, because Node returns it only once for a
 * client socket.
 */
export function certificateFrom(socket: TLSSocket): X509Certificate | undefined {
  if (!shown.has(socket)) shown.set(socket, socket.getPeerX509Certificate())
  return shown.get(socket)
}

/**
 * Verifies and records the identity of the other end after the TLS handshake. Returns the reason if it is not trusted.
 * `cluster` restricts the certificates to one cluster.
 */
export function prove(socket: TLSSocket, who: string, cluster?: string): string | undefined {
  const leaf = certificateFrom(socket)
  if (leaf === undefined) return `${who} presents no certificate`
  const name = nameIn(leaf)
  const titled = name === undefined ? who : `${name.id} (${who})`
  const code = String(socket.authorizationError)
  // A resumed session keeps the verdict of its first handshake, and each resumption yields a new ticket.
  if (code === 'CERT_HAS_EXPIRED' || (socket.isSessionReused() && wallMs() > Date.parse(leaf.validTo)))
    return `the certificate of ${titled} expired on ${leaf.validTo}`
  if (code === 'CERT_NOT_YET_VALID')
    return `the certificate of ${titled} is not valid before ${leaf.validFrom}; check the clocks of both hosts`
  if (!socket.authorized) {
    const issuer = leaf.issuerCertificate
    const which = issuer === undefined ? '' : ` (${fingerprintOf(issuer)})`
    return `the certificate of ${titled} is from a CA that is not trusted here${which}`
  }
  if (name === undefined) return `the certificate of ${who} has no name coppice://CLUSTER/ROLE/ID`
  if (cluster !== undefined && name.cluster !== cluster)
    return `${titled} has a certificate of cluster ${name.cluster}, not of ${cluster}`
  proofs.set(socket, name.role === 'client' ? { name, token: certificateToken(leaf.publicKey) } : { name })
  return undefined
}

/** Like `prove`, but for a client, which need not present a certificate. `cas` is needed if users have CAs. */
export function proveClient(
  socket: TLSSocket,
  who: string,
  cluster: string,
  cas?: TrustedCas,
  admitPassword?: () => boolean,
): string | undefined {
  const leaf = certificateFrom(socket)
  if (leaf === undefined) return void proofs.set(socket, { name: undefined, admitPassword })
  const issuer = cas !== undefined && socket.authorized ? issuerOf(leaf, cas) : 'cluster'
  if (issuer === 'cluster') {
    const problem = prove(socket, who, cluster)
    if (socket.alpnProtocol === FOR_CALLER && problem === undefined && proofOf(socket)!.token === undefined)
      proofs.set(socket, { name: undefined, isForCaller: true })
    return problem
  }
  if (issuer === undefined) return `the certificate of ${who} is from a CA that is not trusted here`
  const user = commonNameOf(leaf)
  proofs.set(socket, { name: undefined, user, token: user && userCertificateToken(user) })
  return undefined
}
