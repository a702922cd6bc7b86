// The CAs whose certificates identify users of the etcd API (PROTOCOL 10). The listener trusts them together with the
// cluster's CAs, and OpenSSL does not report which CA it has used. So this file follows the signatures itself.
import type { X509Certificate } from '../../process/node-types.ts'
import { nameIn } from './certificate-name.ts'

/** The number of a client's intermediate certificates that are considered. */
const MAX_ISSUERS = 8

export interface TrustedCas {
  readonly cluster: readonly X509Certificate[]
  readonly users: readonly X509Certificate[]
}

/**
 * Returns the list that has the nearest CA above a certificate, or undefined if neither has one. If the CA is in both
 * lists, the certificate is the cluster's only if it has a name of the form coppice://….
 */
export function issuerOf(leaf: X509Certificate, cas: TrustedCas): keyof TrustedCas | undefined {
  const presented: X509Certificate[] = []
  for (let each = leaf.issuerCertificate; each && presented.length < MAX_ISSUERS; each = each.issuerCertificate)
    presented.push(each)
  return issuerOfChain([leaf, ...presented], cas)
}

/** Like `issuerOf`, for a certificate that is followed by its intermediate certificates. */
export function issuerOfChain(chain: readonly X509Certificate[], cas: TrustedCas): keyof TrustedCas | undefined {
  const leaf = chain[0]!
  const presented = chain.slice(1)
  for (let current = leaf; ;) {
    const isIssuer = (ca: X509Certificate): boolean => current.checkIssued(ca) && current.verify(ca.publicKey)
    const ofCluster = cas.cluster.some(isIssuer)
    if (cas.users.some(isIssuer)) return ofCluster && nameIn(leaf) !== undefined ? 'cluster' : 'users'
    if (ofCluster) return 'cluster'
    const at = presented.findIndex((each) => each.ca && isIssuer(each))
    if (at < 0) return undefined
    current = presented.splice(at, 1)[0]!
  }
}

/** Returns the Common Name without escapes. Of several, the last one counts, as in etcd. */
export function commonNameOf(certificate: X509Certificate): string | undefined {
  return [certificate.toLegacyObject().subject?.CN].flat().at(-1) || undefined
}
