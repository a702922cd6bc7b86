// Certificates and keys as the text that files have them in.
import { createPrivateKey, X509Certificate as Certificate, type KeyObject } from 'node:crypto'
import type { X509Certificate } from '../process/node-types.js'

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g
const KEY = /-----BEGIN ([A-Z ]*)PRIVATE KEY-----[^-]+-----END \1PRIVATE KEY-----/g

/** All certificates in a text, in their order. Throws for one that cannot be read. */
export function certificatesIn(text: string): X509Certificate[] {
  return (text.match(CERTIFICATE) ?? []).map((each) => new Certificate(each))
}

/** The key in a text that belongs to a certificate. */
export function keyFor(certificate: X509Certificate, text: string): string | undefined {
  return (text.match(KEY) ?? []).find((each) => certificate.checkPrivateKey(keyOf(each)))
}

function keyOf(pem: string): KeyObject {
  return createPrivateKey(pem)
}

/** How a URL names a CA: SHA-256 of its certificate. */
export function fingerprintOf(certificate: X509Certificate): string {
  return `sha256:${certificate.fingerprint256.replaceAll(':', '').toLowerCase()}`
}
