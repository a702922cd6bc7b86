// Certificates and keys in PEM format.
import { createPrivateKey, X509Certificate as Certificate } from 'node:crypto'
import type { X509Certificate } from '../../process/node-types.ts'

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g
const KEY = /-----BEGIN ([A-Z ]*)PRIVATE KEY-----[^-]+-----END \1PRIVATE KEY-----/g

/** All certificates in a text, in their order. Throws for one that cannot be read. */
export function certificatesIn(text: string): X509Certificate[] {
  return (text.match(CERTIFICATE) ?? []).map((each, i) =>
    parsed(`certificate ${i + 1}`, each, (pem) => new Certificate(pem)),
  )
}

/** Returns the private key in the PEM `text` that matches the certificate, or undefined if no key matches. */
export function keyFor(certificate: X509Certificate, text: string): string | undefined {
  return (text.match(KEY) ?? []).find((each) => certificate.checkPrivateKey(parsed('the key', each, createPrivateKey)))
}

/** Replaces OpenSSL's errors, which name one of its routines and no cause. */
export function parsed<T>(what: string, pem: string, parse: (pem: string) => T): T {
  try {
    return parse(pem)
  } catch (cause) {
    throw new Error(`${what} ${damageOf(pem)}`, { cause })
  }
}

function damageOf(pem: string): string {
  if (!/-----END [A-Z ]+-----/.test(pem)) return 'is cut off before the end of its END line; copy the file again'
  if (!pem.trim().includes('\n')) return 'has lost its line ends; the BEGIN and END markers need lines of their own'
  if (/^[ \t]+-----/m.test(pem)) return 'is indented; remove the spaces at the start of its lines'
  return 'is damaged between its BEGIN and END lines; copy the file again'
}

/** The SHA-256 fingerprint of a certificate. A cluster URL identifies a CA by this fingerprint. */
export function fingerprintOf(certificate: X509Certificate): string {
  return `sha256:${certificate.fingerprint256.replaceAll(':', '').toLowerCase()}`
}

/** OpenSSL's trust settings in DER: trusted for TLS servers and TLS clients. */
const TRUSTED_FOR_TLS = Buffer.from('3016301406082b0601050507030106082b06010505070302', 'hex')

/**
 * Converts CA certificates to the form that the TLS option `ca` takes. An intermediate CA is explicitly marked as
 * trusted, because OpenSSL would otherwise not accept it as the end of a chain.
 */
export function trustAnchors(cas: readonly X509Certificate[]): string[] {
  return cas.map((ca) => {
    if (!ca.ca || ca.checkIssued(ca)) return ca.toString()
    const lines = Buffer.concat([ca.raw, TRUSTED_FOR_TLS])
      .toString('base64')
      .replace(/.{1,64}/g, '$&\n')
    return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}-----END TRUSTED CERTIFICATE-----\n`
  })
}

/**
 * Returns the certificate chain as PEM, extended by its issuers from `cas`. The issuers are included because a client
 * that knows only a CA's fingerprint must receive the CA's certificate.
 */
export function completeChain(chain: readonly X509Certificate[], cas: readonly X509Certificate[]): string {
  const complete = [...chain]
  for (;;) {
    const last = complete.at(-1)!
    const isNew = (ca: X509Certificate): boolean => !complete.some((each) => each.raw.equals(ca.raw))
    const issuer = cas.find((ca) => isNew(ca) && last.checkIssued(ca) && last.verify(ca.publicKey))
    if (issuer === undefined) return complete.join('')
    complete.push(issuer)
  }
}
