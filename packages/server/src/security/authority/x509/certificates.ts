// The certificates that a cluster issues. A CA is valid for ten years. A server's certificate is valid for 30 days, and
// has its identity in one URI name (PROTOCOL 10).
import { randomBytes } from 'node:crypto'
import { isIP } from 'node:net'
import { certificatesIn, parseCertificateName } from '@coppice/runtime'
import { ALGORITHM } from './keys.ts'
import type { webcrypto, X509Certificate as ReadCertificate } from '../node-types.ts'
import type { JsonGeneralName, X509Certificate } from './x509.ts'

const DAY_MS = 86_400_000
const AUTHORITY_DAYS = 3_650
const LEAF_DAYS = 30
/** Certificates are backdated by this much, because the clocks of hosts differ. */
const EARLY_MS = 3_600_000
/** Every server's certificate ends with these hosts, for tools on its own host and behind forwarded ports. */
const LOCAL_HOSTS = ['localhost', '127.0.0.1', '0:0:0:0:0:0:0:1']

/** The issuer of a certificate. */
export interface Signer {
  /** The issuer's distinguished name, exactly as it appears in the issuer's own certificate. */
  readonly subject: string
  readonly key: webcrypto.CryptoKey
  readonly publicKey: webcrypto.CryptoKey
}

/** Creates the certificate of the CA `ca`. The signer `by` is either that CA itself or its predecessor. */
export async function authorityCertificate(ca: Signer, by: Signer, nowMs: number): Promise<X509Certificate> {
  const x509 = await import('./x509.ts')
  return x509.X509CertificateGenerator.create({
    ...(await common(ca.subject, ca.publicKey, by, nowMs, AUTHORITY_DAYS)),
    extensions: [
      new x509.BasicConstraintsExtension(true, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(ca.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(by.publicKey),
    ],
  })
}

/**
 * Creates a server's certificate. `name` is the server's identity as a URI, and `hosts` lists the host names and IP
 * addresses at which the server can be reached.
 */
export async function leafCertificate(
  publicKey: webcrypto.CryptoKey,
  name: string,
  hosts: readonly string[],
  by: Signer,
  nowMs: number,
): Promise<X509Certificate> {
  // The holder of a client's certificate must not pass as a server on any host.
  const local = parseCertificateName(name)?.role === 'client' ? [] : LOCAL_HOSTS
  const names: JsonGeneralName[] = [{ type: 'url', value: name }, ...[...new Set(hosts), ...local].map(nameOfHost)]
  const fields = await common(`CN=${name.slice(name.lastIndexOf('/') + 1)}`, publicKey, by, nowMs, LEAF_DAYS)
  return endEntityCertificate(fields, names, ['serverAuth', 'clientAuth'], by)
}

/**
 * Creates the certificate of a client. The certificate cannot be used by a server, and is valid for at most ten years,
 * like a CA.
 */
export async function clientCertificate(
  publicKey: webcrypto.CryptoKey,
  name: string,
  lifetimeMs: number,
  by: Signer,
  nowMs: number,
): Promise<X509Certificate> {
  const days = Math.min(AUTHORITY_DAYS, (lifetimeMs + EARLY_MS) / DAY_MS)
  // etcd takes a Common Name as a user name, so its grpc-proxy refuses a certificate that has one.
  const fields = await common(`OU=${name.slice(name.lastIndexOf('/') + 1)}`, publicKey, by, nowMs, days)
  return endEntityCertificate(fields, [{ type: 'url', value: name }], ['clientAuth'], by)
}

async function endEntityCertificate(
  fields: Awaited<ReturnType<typeof common>>,
  names: JsonGeneralName[],
  usages: readonly ('serverAuth' | 'clientAuth')[],
  by: Signer,
): Promise<X509Certificate> {
  const x509 = await import('./x509.ts')
  return x509.X509CertificateGenerator.create({
    ...fields,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension(usages.map((usage) => x509.ExtendedKeyUsage[usage])),
      new x509.SubjectAlternativeNameExtension(names),
      await x509.SubjectKeyIdentifierExtension.create(fields.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(by.publicKey),
    ],
  })
}

/** A host as a subject alternative name. */
export function nameOfHost(host: string): JsonGeneralName {
  return { type: isIP(host) === 0 ? 'dns' : 'ip', value: host }
}

/** Whether a client that verifies host names accepts the certificate for `host`. */
export function namesHost(certificate: ReadCertificate, host: string): boolean {
  return (
    (isIP(host) === 0 ? certificate.checkHost(host, { subject: 'never' }) : certificate.checkIP(host)) !== undefined
  )
}

/** Returns the first certificate in a PEM text, or undefined if the text has no readable certificate. */
export function certificateOf(pem: string): ReadCertificate | undefined {
  try {
    return certificatesIn(pem)[0]
  } catch {
    return undefined
  }
}

/** The host names and IP addresses in a certificate, without the local ones that every server gets. */
export function hostsIn({ subjectAltName = '' }: ReadCertificate): string[] {
  const hosts = [...subjectAltName.matchAll(/(?:DNS|IP Address):([^,"]+)/g)].map(([, host]) => host!)
  const own = hosts.slice(0, -LOCAL_HOSTS.length)
  return hosts.slice(own.length).join() === LOCAL_HOSTS.join() ? own : hosts
}

async function common(subject: string, publicKey: webcrypto.CryptoKey, by: Signer, nowMs: number, days: number) {
  return {
    // The serial number must be positive and of full length, because verifiers require that.
    serialNumber: `5${randomBytes(16).toString('hex').slice(1)}`,
    subject,
    issuer: by.subject,
    notBefore: new Date(nowMs - EARLY_MS),
    notAfter: new Date(nowMs + days * DAY_MS),
    publicKey,
    signingKey: by.key,
    signingAlgorithm: ALGORITHM,
  }
}
