// The short name of a token's secret, under which the audit log and the lists of clients record it.

const FINGERPRINT_CHARS = 16

/** `hash` is the hash of the secret. */
export function tokenFingerprint(hash: string): string {
  return hash.slice(0, FINGERPRINT_CHARS)
}
