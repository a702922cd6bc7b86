// The certificate that a server shows to whoever connects, and the CAs above it: what counts is what
// it uses, not what its files say.
import type { X509Certificate } from 'node:crypto'
import { TLSSocket } from 'node:tls'
import { certificateFrom, fingerprintOf, secureConnect, type Trust } from '@coppice/runtime'

/** What a server shows. */
export interface ShownCertificate {
  /** Serial number as hex. */
  readonly serial: string
  readonly endsMs: number
  /** `sha256:…` of the certificates above its own, in their order. */
  readonly above: readonly string[]
  /** Those of them that are CAs to be trusted. */
  readonly cas: readonly string[]
}

/** Rejects in words for a server that cannot be reached, or whose certificate is not believed. */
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
