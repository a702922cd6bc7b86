// Access tokens that stand for a client certificate (PROTOCOL 10). Such a token is derived from the certificate's
// public key, so it is not a secret. A replica therefore accepts the token only from another server. That server has
// verified in a TLS handshake that the client holds the private key. The tokens of users are formed here too.
import { createHash } from 'node:crypto'

const PREFIX = 'certificate:'

export function certificateToken(publicKey: { export(options: { type: 'spki'; format: 'der' }): Uint8Array }): string {
  const der = publicKey.export({ type: 'spki', format: 'der' })
  return PREFIX + createHash('sha256').update(der).digest('hex')
}

export function isCertificateToken(token: string): boolean {
  return token.startsWith(PREFIX)
}

/** Returns the token that stands for all certificates of a user. */
export function userCertificateToken(user: string): string {
  return `${PREFIX}user.${Buffer.from(user).toString('base64url')}`
}

/** Returns the token of a user who has logged in. `key` is derived from the password, and is a secret. */
export function loginToken(user: string, key: Uint8Array): string {
  return `user.${Buffer.from(user).toString('base64url')}.${Buffer.from(key).toString('base64url')}`
}

/** Whether the text has the form of a `loginToken`. */
export function isLoginToken(token: string): boolean {
  return token.startsWith('user.') && userOfToken(token) !== undefined
}

/** Returns the user whom one of those two tokens names. It does not check that the token is valid. */
export function userOfToken(token: string): string | undefined {
  const found = /^(?:certificate:user\.([\w-]{1,1024})|user\.([\w-]{1,1024})\.[\w-]{43})$/.exec(token)
  return found === null ? undefined : Buffer.from(found[1] ?? found[2]!, 'base64url').toString()
}

/**
 * Whether the text has the form of a generated secret, or stands for a public key. Any other text may be a
 * password, which a hash without a salt would give away.
 */
export function isRandomToken(token: string): boolean {
  return /^(?:(?:cop_|join-)[\w-]{43,}|certificate:[0-9a-f]{64})$/.test(token)
}
