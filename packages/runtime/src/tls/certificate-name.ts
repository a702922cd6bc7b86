// Who a certificate is for: one URI name, `coppice://CLUSTER/ROLE/ID` (PROTOCOL 10). The names of
// hosts in it are not looked at: servers move, and their names do not.
import { isName, type NodeId } from '@coppice/protocol'
import type { X509Certificate } from '../process/node-types.js'

/** Who a certificate is for. */
export interface CertificateName {
  /** Name that `init` or `secure` gave the cluster; not the id of its register. */
  readonly cluster: string
  readonly role: 'config' | 'replica' | 'client'
  readonly id: NodeId
}

const URI = /^coppice:\/\/([^/]+)\/(config|replica|client)\/([^/]+)$/

/** The URI in a certificate. Throws a RangeError for parts that are no names. */
export function textOfCertificateName({ cluster, role, id }: CertificateName): string {
  const text = `coppice://${cluster}/${role}/${id}`
  if (parseCertificateName(text) === undefined)
    throw new RangeError(`${JSON.stringify(text)} is not a valid certificate name`)
  return text
}

/** undefined: it is no such name. */
export function parseCertificateName(text: string): CertificateName | undefined {
  const [, cluster = '', role, id = ''] = URI.exec(text) ?? []
  return isName(cluster) && isName(id) ? { cluster, role: role as CertificateName['role'], id } : undefined
}

/** The name in a certificate; undefined: it has none, or more than one. */
export function nameIn(certificate: X509Certificate): CertificateName | undefined {
  const names = certificate.subjectAltName ?? ''
  // Node puts names in quotes that could be taken for several.
  if (names.includes('"')) return undefined
  const found = names.split(', ').filter((each) => each.startsWith('URI:coppice:'))
  return found.length === 1 ? parseCertificateName(found[0]!.slice('URI:'.length)) : undefined
}
