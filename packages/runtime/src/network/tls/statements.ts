// Signs a statement with a server's key, and verifies it without a connection to that server (PROTOCOL P8).
import { createPrivateKey, sign, verify, type KeyObject } from 'node:crypto'
import type { Signed } from '@coppice/protocol'
import type { X509Certificate } from '../../process/node-types.ts'
import { nameIn } from './certificate-name.ts'
import type { Credentials } from './credentials.ts'
import { certificatesIn } from './pem.ts'

/** Keeps a statement's signature from being valid for anything else that the key signs. */
const CONTEXT = 'coppice statement\n'
const MAX_CHAIN_LENGTH = 10

/** Returns the statement unsigned if there are no credentials. */
export function signStatement(body: string, credentials: Credentials | undefined): Signed {
  if (credentials === undefined) return { body }
  const { key: pem, cert } = credentials.contextOptions
  const key = createPrivateKey(String(pem))
  return { body, chain: String(cert), signature: sign(digestFor(key), bytesOf(body), key).toString('base64') }
}

/** The servers whose statements are believed. */
export interface Signers {
  /** PEM of the CAs. */
  readonly roots: string
  /** The cluster name that the certificate must have. Default: any. */
  readonly cluster?: string
  /** The time at which the certificate must not have expired, in ms since 1970. Default: it may have expired. */
  readonly atMs?: number | undefined
}

/** Whether one of `signers` has signed the statement. */
export function isSignedBy({ body, chain = '', signature = '' }: Signed, { roots, cluster, atMs }: Signers): boolean {
  try {
    const [leaf, ...issuers] = certificatesIn(chain).slice(0, MAX_CHAIN_LENGTH)
    const name = leaf && nameIn(leaf)
    if (leaf === undefined || name === undefined || name.role === 'client') return false
    if (name.cluster !== (cluster ?? name.cluster) || Date.parse(leaf.validTo) < (atMs ?? 0)) return false
    return (
      verify(digestFor(leaf.publicKey), bytesOf(body), leaf.publicKey, Buffer.from(signature, 'base64')) &&
      leadsTo(leaf, issuers, certificatesIn(roots))
    )
  } catch {
    // The chain or the signature is malformed.
    return false
  }
}

function leadsTo(leaf: X509Certificate, issuers: X509Certificate[], roots: X509Certificate[]): boolean {
  const reached = new Set([leaf])
  for (const certificate of reached) {
    const hasIssued = (ca: X509Certificate): boolean =>
      ca.ca && certificate.checkIssued(ca) && certificate.verify(ca.publicKey)
    if (roots.some(hasIssued)) return true
    for (const issuer of issuers) if (!reached.has(issuer) && hasIssued(issuer)) reached.add(issuer)
  }
  return false
}

const bytesOf = (body: string): Buffer => Buffer.from(CONTEXT + body)
/** Ed25519 and Ed448 include their digest. */
const digestFor = (key: KeyObject): string | null => (key.asymmetricKeyType?.startsWith('ed') ? null : 'sha256')
