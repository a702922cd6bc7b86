// Derives a client's identity for the cores (PROTOCOL 10) from its credentials and the server's authentication mode.
import type { Caller, GroupName } from '@coppice/protocol'
import type { AuthMode } from '../tls/credentials.js'
import type { CertificateName } from '../tls/certificate-name.js'
import { isCertificateToken } from '../tls/certificate-token.js'
import { tokenHash } from '../tls/token-hash.js'

const ANYBODY: Caller = { kind: 'anybody' }
const WITHOUT_TLS: Caller = { kind: 'anybody', lacks: 'tls' }
const WITHOUT_TOKEN: Caller = { kind: 'anybody', lacks: 'token' }
const SERVER: Caller = { kind: 'server' }

/** @internal The credentials that a client has presented. */
export interface CallerCredentials {
  readonly peer?: CertificateName | undefined
  readonly secure: boolean
  /** The access token, or '' if there is none. */
  readonly token: string
  readonly group: GroupName
}

/** @internal Identifies a caller by its credentials. */
export function callerWho({ peer, secure, token, group }: CallerCredentials, authMode: AuthMode): Caller {
  if (authMode === 'open') return ANYBODY
  const isServer = peer !== undefined && peer.role !== 'client'
  // A certificate token stands for a client's certificate and is not a secret. It is therefore valid only when a server
  // presents it on behalf of that client, and it then grants the client's rights. From any other caller it grants
  // nothing.
  if (isCertificateToken(token))
    return authMode === 'closed' ? { kind: 'token', hash: tokenHash(isServer ? token : ''), group } : WITHOUT_TOKEN
  // A server's certificate is accepted in every authentication mode, because an operator must be able to create tokens
  // before authentication is enforced.
  if (isServer) return SERVER
  if (authMode === 'closed') return { kind: 'token', hash: tokenHash(token), group }
  if (!secure) return WITHOUT_TLS
  return token === '' ? WITHOUT_TOKEN : ANYBODY
}

/** @deprecated Use `CallerCredentials`. */
export type Shown = CallerCredentials
