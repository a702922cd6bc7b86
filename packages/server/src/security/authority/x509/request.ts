// Certificate signing requests. A request has the server's public key and is signed with the private key, which never
// leaves its host.
import { hostsIn, nameOfHost, namesHost } from './certificates.ts'
import { ALGORITHM, newKeys, pemOfKey } from './keys.ts'
import type { webcrypto, X509Certificate } from '../node-types.ts'
import type { Pkcs10CertificateRequest } from './x509.ts'

/** A new private key, and the request for a certificate of the corresponding public key. Both are PEM. */
export interface CertificateRequest {
  readonly key: string
  readonly request: string
}

/**
 * Generates a key and a certificate request for it. The request contains no server identity, because the authority
 * decides that. `host` is the host name or address that a renewed certificate must contain.
 */
export async function newRequest(host?: string): Promise<CertificateRequest> {
  const { Pkcs10CertificateRequestGenerator, SubjectAlternativeNameExtension } = await import('./x509.ts')
  const keys = await newKeys()
  const extensions = host === undefined ? [] : [new SubjectAlternativeNameExtension([nameOfHost(host)])]
  const request = await Pkcs10CertificateRequestGenerator.create({ keys, extensions, signingAlgorithm: ALGORITHM })
  return { key: pemOfKey(keys.privateKey), request: `${request.toString('pem')}\n` }
}

/**
 * Returns the public key in a request. Throws unless the request is valid and proves that its sender has the private
 * key.
 */
export async function publicKeyIn(request: string): Promise<webcrypto.CryptoKey> {
  const parsed = await readRequest(request)
  if (parsed === undefined || !(await parsed.verify().catch(() => false)))
    throw new Error('the certificate signing request is malformed or has an invalid signature')
  return parsed.publicKey.export(ALGORITHM, ['verify'])
}

/**
 * Returns the host names and addresses for the certificate that replaces `previous`. If the request asks for a host
 * that `previous` does not cover, the result is only that host. Otherwise the hosts of `previous` are kept.
 */
export async function hostsFor(request: string, previous: X509Certificate): Promise<string[]> {
  const host = await hostIn(request)
  return host === undefined || namesHost(previous, host) ? hostsIn(previous) : [host]
}

/**
 * Returns the host name or IP address that a certificate request asks for. Other kinds of names in the request, such as
 * a server's identity, are ignored.
 */
async function hostIn(request: string): Promise<string | undefined> {
  const { SubjectAlternativeNameExtension } = await import('./x509.ts')
  const parsed = await readRequest(request)
  const names = parsed?.extensions.find((each) => each instanceof SubjectAlternativeNameExtension)?.names
  const host = names?.items.find(({ type }) => type === 'dns' || type === 'ip')?.value
  return host !== undefined && /^[\w.:-]{1,255}$/.test(host) ? host : undefined
}

async function readRequest(request: string): Promise<Pkcs10CertificateRequest | undefined> {
  const x509 = await import('./x509.ts')
  try {
    return new x509.Pkcs10CertificateRequest(request)
  } catch {
    return undefined
  }
}
