// Resolves a client's credentials (PROTOCOL 10): to a kind and a name, and to the caller that the cores authorize.
import type { Caller, GroupName } from '@coppice/protocol'
import type { AuthMode } from '../tls/credentials.ts'
import type { CertificateName } from '../tls/certificate-name.ts'
import { isCertificateToken, isRandomToken, userOfToken } from '../tls/certificate-token.ts'
import { tokenHash } from '../tls/token-hash.ts'

const ANYBODY: Caller = { kind: 'anybody' }
const WITHOUT_TLS: Caller = { kind: 'anybody', lacks: 'tls' }
const WITHOUT_TOKEN: Caller = { kind: 'anybody', lacks: 'token' }
const SERVER: Caller = { kind: 'server' }

/** The credentials that a client has presented. */
export interface CallerCredentials {
  readonly peer?: CertificateName | undefined
  readonly secure: boolean
  /** The access token, or '' if there is none. */
  readonly token: string
  readonly group: GroupName
}

/** Who a caller claims to be. Only the group can tell whether a token is valid. */
export interface Identity {
  /**
   * The kind of caller. `server` means that the caller presented a server's certificate, which an operator on that
   * server's host also uses.
   */
  readonly kind: 'server' | 'token' | 'user' | 'anonymous'
  /** The calling server's id, the name that a user has given, or the token's name if the recording server knows it. */
  readonly name?: string | undefined
  /** The SHA-256 of a token. It is missing if the token may be a password, so it is safe to record. */
  readonly hash?: string | undefined
}

type Shows = Pick<CallerCredentials, 'peer' | 'token'>

export function identityOf(who: Shows): Identity {
  const { peer, token } = who
  if (isServer(who)) return { kind: 'server', name: peer!.id }
  if (token === '') return { kind: 'anonymous' }
  const user = userOfToken(token)
  if (user !== undefined) return { kind: 'user', name: user }
  return isRandomToken(token) ? { kind: 'token', hash: tokenHash(token) } : { kind: 'token' }
}

/** Whether the request comes from a server, be it for itself or for the holder of a client certificate. */
export function showsServerCertificate({ peer }: Pick<CallerCredentials, 'peer'>): boolean {
  return peer !== undefined && peer.role !== 'client'
}

/** Whether the caller has the rights of a server of the cluster, as an operator on its host has. */
export function isServer(who: Shows): boolean {
  return showsServerCertificate(who) && !isCertificateToken(who.token)
}

/** Identifies a caller by its credentials. */
export function callerWho(who: CallerCredentials, authMode: AuthMode): Caller {
  if (authMode === 'open') return ANYBODY
  const { secure, token, group } = who
  // A certificate token stands for a client's certificate and is not a secret. It is therefore valid only when a server
  // presents it on behalf of that client, and it then grants the client's rights. From any other caller it grants
  // nothing.
  if (isCertificateToken(token))
    return authMode === 'closed'
      ? { kind: 'token', hash: tokenHash(showsServerCertificate(who) ? token : ''), group }
      : WITHOUT_TOKEN
  // A server's certificate is accepted in every authentication mode, because an operator must be able to create tokens
  // before authentication is enforced.
  if (isServer(who)) return SERVER
  if (authMode === 'closed') return { kind: 'token', hash: tokenHash(token), group }
  if (!secure) return WITHOUT_TLS
  return token === '' ? WITHOUT_TOKEN : ANYBODY
}
