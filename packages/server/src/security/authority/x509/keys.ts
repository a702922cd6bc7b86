// Keys of certificates: P-256, in files as PKCS 8.
import { createPrivateKey, KeyObject, webcrypto, type X509Certificate } from 'node:crypto'

/** The algorithm parameters that WebCrypto requires for every operation. */
export const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const

/** Generates a new key pair. */
export async function newKeys(): Promise<webcrypto.CryptoKeyPair> {
  return (await webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify'])) as webcrypto.CryptoKeyPair
}

/** A private key as text. */
export function pemOfKey(key: webcrypto.CryptoKey): string {
  return KeyObject.from(key).export({ type: 'pkcs8', format: 'pem' }).toString()
}

/** The private key in this text. */
export async function keyOfPem(pem: string): Promise<webcrypto.CryptoKey> {
  const der = createPrivateKey(pem).export({ type: 'pkcs8', format: 'der' })
  return webcrypto.subtle.importKey('pkcs8', der, ALGORITHM, false, ['sign'])
}

/** The key that a certificate is for. */
export async function publicKeyOf({ publicKey }: X509Certificate): Promise<webcrypto.CryptoKey> {
  const der = publicKey.export({ type: 'spki', format: 'der' })
  return webcrypto.subtle.importKey('spki', der, ALGORITHM, true, ['verify'])
}
