// Servers store only the hash of an access token.
import { createHash } from 'node:crypto'

/** The SHA-256 of a token, in hex; '' for no token. */
export function tokenHash(text: string): string {
  return text === '' ? '' : createHash('sha256').update(text).digest('hex')
}
