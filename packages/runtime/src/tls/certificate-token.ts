// Access tokens that correspond to a client certificate (PROTOCOL 10). Such a token is derived from the certificate's
// public key, so it is not a secret. A replica therefore accepts the token only from another server, to which the
// client has proved possession of the private key in a TLS handshake.
import { createHash } from 'node:crypto'

const PREFIX = 'certificate:'

/** @internal */
export function certificateToken(publicKey: { export(options: { type: 'spki'; format: 'der' }): Uint8Array }): string {
  const der = publicKey.export({ type: 'spki', format: 'der' })
  return PREFIX + createHash('sha256').update(der).digest('hex')
}

/** @internal */
export function isCertificateToken(token: string): boolean {
  return token.startsWith(PREFIX)
}
