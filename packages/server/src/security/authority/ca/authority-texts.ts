// The contents of a CA, and the steps of a CA rotation. During a rotation there are three CA certificates: the new CA
// signed by the old CA, the old CA, and the self-signed new CA. Servers present all three certificates, so a client
// that trusts either CA accepts the servers.
import type { NodeId } from '@coppice/protocol'
import { certificatesIn, keyFor } from '@coppice/runtime'
import { authorityCertificate, type Signer } from '../x509/certificates.ts'
import type { X509Certificate } from '../node-types.ts'
import { keyOfPem, newKeys, pemOfKey, publicKeyOf } from '../x509/keys.ts'

/** A CA in PEM, as it is stored and replicated between config servers. The signing certificate is first. */
export interface AuthorityTexts {
  readonly key: string
  readonly certificates: string
  /** The ids of excluded servers. Neither this CA nor any successor issues certificates to these servers. */
  readonly leftOut: readonly NodeId[]
}

/** A parsed CA. */
export interface ReadAuthority {
  readonly texts: AuthorityTexts
  /** Random name of the cluster, as in the certificates of its servers. */
  readonly cluster: string
  readonly signer: Signer
  /** The CAs to trust. During a rotation there are two, with the old one first. */
  readonly roots: readonly X509Certificate[]
  /** A number that grows with every step of a CA rotation. */
  readonly rank: number
}

const SUBJECT = /^O=(.+)\nCN=Coppice CA (\d+)$/

/** Parses a CA. Throws a descriptive error if it is not the CA of a cluster. */
export async function readAuthorityTexts({ key, certificates, leftOut }: AuthorityTexts): Promise<ReadAuthority> {
  const [own, ...others] = certificatesIn(certificates)
  const [, cluster, number] = SUBJECT.exec(own?.subject ?? '') ?? []
  if (own === undefined || cluster === undefined)
    throw new Error('the file does not contain the certificate of a cluster CA')
  const fitting = keyFor(own, key)
  if (fitting === undefined) throw new Error('the key does not match the certificate')
  const signer = {
    subject: subjectOf(cluster, Number(number)),
    key: await keyOfPem(fitting),
    publicKey: await publicKeyOf(own),
  }
  const roots = [own, ...others].filter((each) => each.issuer === each.subject)
  return { texts: { key: fitting, certificates, leftOut }, cluster, signer, roots, rank: rankOf(own) }
}

/** The rank of the CA that has issued a server's chain of certificates, or 0 if that is not the CA of a cluster. */
export function rankOfChain(chain: string): number {
  const [, issuer] = certificatesIn(chain)
  return issuer === undefined ? 0 : rankOf(issuer)
}

function rankOf({ subject, issuer }: X509Certificate): number {
  const number = SUBJECT.exec(subject)?.[2]
  return number === undefined ? 0 : 2 * Number(number) + (issuer === subject ? 1 : 0)
}

/** The first CA of a cluster. */
export async function firstAuthority(cluster: string, nowMs: number): Promise<AuthorityTexts> {
  const { signer, key } = await newSigner(cluster, 1)
  return { key, certificates: textOf([await authorityCertificate(signer, signer, nowMs)]), leftOut: [] }
}

/** Creates the successor of a CA. The old CA stays trusted until `withoutPredecessor`. */
export async function successorOf(old: ReadAuthority, nowMs: number): Promise<AuthorityTexts> {
  const { signer, key } = await newSigner(old.cluster, Math.floor(old.rank / 2) + 1)
  const crossed = await authorityCertificate(signer, old.signer, nowMs)
  const own = await authorityCertificate(signer, signer, nowMs)
  return { key, certificates: textOf([crossed, ...old.roots, own]), leftOut: old.texts.leftOut }
}

/** Ends a rotation: returns the new CA without the old one. */
export function withoutPredecessor({ texts, roots }: ReadAuthority): AuthorityTexts {
  return { ...texts, certificates: textOf(roots.slice(-1)) }
}

async function newSigner(cluster: string, number: number): Promise<{ signer: Signer; key: string }> {
  const keys = await newKeys()
  const signer = { subject: subjectOf(cluster, number), key: keys.privateKey, publicKey: keys.publicKey }
  return { signer, key: pemOfKey(keys.privateKey) }
}

function subjectOf(cluster: string, number: number): string {
  return `O=${cluster}, CN=Coppice CA ${number}`
}

function textOf(certificates: readonly { toString(format?: 'pem'): string }[]): string {
  return certificates.map((each) => `${each.toString('pem').trim()}\n`).join('')
}
