// Access tokens that a client certificate stands for (PROTOCOL 10). Such a token is derived from the
// certificate's public key, so it is not a secret. A replica therefore accepts it only from another server,
// which has seen the client prove possession of the private key in a TLS handshake.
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
