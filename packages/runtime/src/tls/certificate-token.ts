// Access tokens that stand for a client certificate (PROTOCOL 10). Such a token is derived from the certificate's
// public key, so it is not a secret. A replica therefore accepts the token only from another server. That server has
// verified in a TLS handshake that the client holds the private key.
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
