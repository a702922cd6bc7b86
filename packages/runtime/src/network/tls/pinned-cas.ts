// Trusts CAs that are known only by the fingerprints in a URL. A server sends its whole certificate chain. The client
// takes the certificate with a matching fingerprint from the first connection and closes that connection. OpenSSL then
// verifies all later connections against that certificate.
import { X509Certificate } from 'node:crypto'
import { createSecureContext, type DetailedPeerCertificate, type SecureContext, type TLSSocket } from 'node:tls'
import { fingerprintOf, trustAnchors } from './pem.ts'
import { certificateFrom } from './proof.ts'

const FINGERPRINT = /^sha256:[0-9a-f]{64}$/
/** The maximum number of certificates of a chain that are examined. */
const MAX_CHAIN_LENGTH = 10

export class PinnedCas {
  readonly #wanted: ReadonlySet<string>
  readonly #pems: string[] = []
  context: SecureContext = contextOf([])

  /** Throws a RangeError for an invalid fingerprint. */
  constructor(fingerprints: readonly string[]) {
    this.#wanted = new Set(fingerprints.map(normal))
    if (this.#wanted.size === 0) throw new RangeError('no CA fingerprint was given')
  }

  /**
   * Searches a server's certificate chain for the CAs whose fingerprints are pinned. Returns whether it found a pinned
   * CA whose certificate was not known before.
   */
  learn(socket: TLSSocket): boolean {
    const before = this.#pems.length
    for (const certificate of chainOf(socket)) {
      const pem = trustAnchors([certificate])[0]!
      const isWanted = certificate.ca && this.#wanted.has(fingerprintOf(certificate))
      if (isWanted && !this.#pems.includes(pem)) this.#pems.push(pem)
    }
    if (this.#pems.length === before) return false
    this.context = contextOf(this.#pems)
    return true
  }
}

/**
 * Yields the certificates that a server has sent, some of them twice. Deno's `X509Certificate` links only to its direct
 * issuer, which hides the old CA during a CA rotation. The older method `getPeerCertificate` is therefore used as well.
 */
function* chainOf(socket: TLSSocket): Generator<X509Certificate, void> {
  let certificate = certificateFrom(socket)
  for (let i = 0; i < MAX_CHAIN_LENGTH && certificate !== undefined; i++) {
    yield certificate
    certificate = certificate.issuerCertificate
  }
  let detailed: Partial<DetailedPeerCertificate> | null | undefined = socket.getPeerCertificate(true)
  for (let i = 0; i < MAX_CHAIN_LENGTH && detailed?.raw !== undefined; i++) {
    yield new X509Certificate(detailed.raw)
    detailed = detailed.issuerCertificate
  }
}

function normal(fingerprint: string): string {
  const text = fingerprint.toLowerCase()
  const hex = text.startsWith('sha256:') ? text.slice('sha256:'.length).replaceAll(':', '') : ''
  if (!FINGERPRINT.test(`sha256:${hex}`))
    throw new RangeError(`ca: '${fingerprint}' is not a valid fingerprint: expected sha256: and 64 hex digits`)
  return `sha256:${hex}`
}

// An empty list trusts no CA, whereas an absent list would trust the public CAs.
function contextOf(ca: string[]): SecureContext {
  return createSecureContext({ ca, minVersion: 'TLSv1.3' })
}
