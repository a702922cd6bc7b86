// Reads the certificate chain that a server presents in a TLS handshake. This is the chain that the server actually
// uses, and it may differ from the chain in the server's files.
import type { X509Certificate } from 'node:crypto'
import { TLSSocket } from 'node:tls'
import { certificateFrom, fingerprintOf, secureConnect, type Trust } from '@coppice/runtime'

/** The certificate that a server presents. */
export interface ShownCertificate {
  /** Serial number as hex. */
  readonly serial: string
  readonly endsMs: number
  /** The `sha256:…` fingerprints of the rest of the chain, in order. */
  readonly above: readonly string[]
  /** The fingerprints of the self-signed CA certificates in the chain. */
  readonly cas: readonly string[]
}

/** Rejects with a descriptive error if the server is unreachable or its certificate is not trusted. */
export async function shownCertificate(address: string, trust: Trust): Promise<ShownCertificate> {
  const socket = await secureConnect(address, trust)
  try {
    const leaf = socket instanceof TLSSocket ? certificateFrom(socket) : undefined
    if (leaf === undefined) throw new Error(`${address} presents no certificate`)
    const above: X509Certificate[] = []
    for (let each = leaf.issuerCertificate; each !== undefined; each = each.issuerCertificate) above.push(each)
    return {
      serial: leaf.serialNumber.toLowerCase(),
      endsMs: Date.parse(leaf.validTo),
      above: above.map(fingerprintOf),
      cas: above.filter(({ subject, issuer }) => subject === issuer).map(fingerprintOf),
    }
  } finally {
    socket.destroy()
  }
}
