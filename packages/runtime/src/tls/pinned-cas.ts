// CAs of which only fingerprints are known, as a URL names them. A server sends its whole chain.
// The certificate with the right fingerprint is taken from the first connection, which then ends:
// from there on OpenSSL judges each connection by it.
import { X509Certificate } from 'node:crypto'
import { createSecureContext, type DetailedPeerCertificate, type SecureContext, type TLSSocket } from 'node:tls'
import { fingerprintOf, trustAnchors } from './pem.js'
import { certificateFrom } from './proof.js'

const FINGERPRINT = /^sha256:[0-9a-f]{64}$/
/** Certificates of a chain that are looked at. */
const MAX_CHAIN_LENGTH = 10

export class PinnedCas {
  readonly #wanted: ReadonlySet<string>
  readonly #pems: string[] = []
  context: SecureContext = contextOf([])

  /** Throws a RangeError for what is no fingerprint. */
  constructor(fingerprints: readonly string[]) {
    this.#wanted = new Set(fingerprints.map(normal))
    if (this.#wanted.size === 0) throw new RangeError('no fingerprint of a CA is given')
  }

  /** Looks for wanted CAs in what a server has sent; answers whether one was new. */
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
 * The certificates that a server has sent, some of them twice. Deno's `X509Certificate` links only to its direct
 * issuer, which hides the old CA while it is being replaced, so the older `getPeerCertificate` is asked as well.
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
  if (!FINGERPRINT.test(`sha256:${hex}`)) throw new RangeError(`ca: '${fingerprint}' is not sha256: and 64 hex digits`)
  return `sha256:${hex}`
}

// An empty list trusts nobody; none would trust the CAs of the web.
function contextOf(ca: string[]): SecureContext {
  return createSecureContext({ ca, minVersion: 'TLSv1.3' })
}
