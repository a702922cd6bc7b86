// The identity in a certificate: one URI name, `coppice://CLUSTER/ROLE/ID` (PROTOCOL 10). Host names in the certificate
// are ignored, because a server keeps its identity when it moves.
import { isName, type NodeId } from '@coppice/protocol'
import type { X509Certificate } from '../../process/node-types.ts'

/** The identity in a certificate. */
export interface CertificateName {
  /**
   * The cluster's name, as chosen by `coppice init` or `coppice secure`. This name is not the cluster id that the
   * config service stores.
   */
  readonly cluster: string
  readonly role: 'config' | 'replica' | 'client'
  readonly id: NodeId
}

const URI = /^coppice:\/\/([^/]+)\/(config|replica|client)\/([^/]+)$/

/** Formats the URI for a certificate. Throws a RangeError if a part is not a valid name. */
export function textOfCertificateName({ cluster, role, id }: CertificateName): string {
  const text = `coppice://${cluster}/${role}/${id}`
  if (parseCertificateName(text) === undefined)
    throw new RangeError(`${JSON.stringify(text)} is not a valid certificate name`)
  return text
}

/** Returns undefined if the text is not such a URI. */
export function parseCertificateName(text: string): CertificateName | undefined {
  const [, cluster = '', role, id = ''] = URI.exec(text) ?? []
  return isName(cluster) && isName(id) ? { cluster, role: role as CertificateName['role'], id } : undefined
}

/** The identity in a certificate, or undefined if it has none or more than one. */
export function nameIn(certificate: X509Certificate): CertificateName | undefined {
  const names = certificate.subjectAltName ?? ''
  // Reject a list with a quoted name. Node quotes a name if its characters could make it look like several names.
  if (names.includes('"')) return undefined
  const found = names.split(', ').filter((each) => each.startsWith('URI:coppice:'))
  return found.length === 1 ? parseCertificateName(found[0]!.slice('URI:'.length)) : undefined
}
