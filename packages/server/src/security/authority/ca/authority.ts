// A config server's copy of the cluster's CA. Config servers replicate the CA to each other, and each keeps the newest
// version.
import type { NodeId } from '@coppice/protocol'
import { textOfCertificateName, wallMs, type CertificateName } from '@coppice/runtime'
import { StartupError } from '@coppice/runtime/server'
import { readAuthority, removeAuthority, writeAuthority } from './authority-files.ts'
import {
  firstAuthority,
  rankOfChain,
  readAuthorityTexts,
  type AuthorityTexts,
  type ReadAuthority,
} from './authority-texts.ts'
import { clientCertificate, leafCertificate } from '../x509/certificates.ts'
import { readNames, withNames } from '../settings/names.ts'
import type { X509Certificate } from '../node-types.ts'
import { publicKeyIn } from '../x509/request.ts'

/** The server that a certificate is issued to. The authority adds the cluster's name. */
export type ServerName = Pick<CertificateName, 'role' | 'id'>

/** The CA of a cluster: issues the certificates of its servers. */
export class Authority {
  readonly #dataDir: string
  readonly #nowMs: () => number
  #read: ReadAuthority | undefined
  /** A CA below this rank is known to have been replaced, and signs nothing. */
  #leastRank = 0

  private constructor(dataDir: string, nowMs: () => number, read: ReadAuthority | undefined) {
    this.#dataDir = dataDir
    this.#nowMs = nowMs
    this.#read = read
  }

  /**
   * Creates the CA of a new cluster. An existing CA in the directory is kept, so an interrupted setup can be repeated.
   */
  static async create(dataDir: string, cluster: string, nowMs = wallMs): Promise<Authority> {
    const authority = await Authority.open(dataDir, nowMs)
    if (!authority.ready) await authority.adopt(await firstAuthority(cluster, nowMs()))
    return authority
  }

  /**
   * Loads the CA from a config server's data directory. If the directory has no CA yet, the result is not `ready` until
   * the CA has been replicated from another config server.
   */
  static async open(dataDir: string, nowMs = wallMs): Promise<Authority> {
    const texts = readAuthority(dataDir)
    if (texts === undefined) return new Authority(dataDir, nowMs, undefined)
    const read = await readAuthorityTexts(texts).catch((error: Error) => {
      throw new StartupError('CREDENTIALS_UNUSABLE', `the CA in ${dataDir}/tls cannot be used: ${error.message}`)
    })
    return new Authority(dataDir, nowMs, read)
  }

  /** False until the CA has been replicated from another config server. */
  get ready(): boolean {
    return this.#read !== undefined && this.#read.rank >= this.#leastRank
  }

  /** @internal The rank of the stored CA, even if it has been replaced; undefined if there is none. */
  get storedRank(): number | undefined {
    return this.#read?.rank
  }

  /** @internal Stops using a CA that is older than the issuer of `chain`, the server's own certificate. */
  requireIssuerOf(chain: string): void {
    this.#leastRank = rankOfChain(chain)
  }

  /** @internal Deletes this copy of the CA. */
  remove(): void {
    removeAuthority(this.#dataDir)
    this.#read = undefined
  }

  /** Random name of the cluster, as in certificates. */
  get cluster(): string {
    return this.#known.cluster
  }

  /** PEM of the CAs to be trusted: two while one is being replaced. */
  get roots(): string {
    return this.#known.roots.map(String).join('')
  }

  /** @internal The CA, for replication. */
  get texts(): AuthorityTexts | undefined {
    return this.ready ? this.#known.texts : undefined
  }

  /**
   * Issues a certificate for the public key in `request` (PEM), and returns it followed by the CA's certificates.
   * `hosts` lists the names or IP addresses at which the server listens. The cluster's additional names are added.
   */
  async issue(request: string, name: ServerName, hosts: readonly string[]): Promise<string> {
    const { cluster, signer, texts } = this.#known
    const uri = textOfCertificateName({ cluster, ...name })
    const all = withNames(hosts, readNames(this.#dataDir))
    const leaf = await leafCertificate(await publicKeyIn(request), uri, all, signer, this.#nowMs())
    return `${leaf.toString('pem')}\n${texts.certificates}`
  }

  /**
   * Issues a client certificate for the public key in `request` (PEM), and returns it followed by the CA's
   * certificates.
   * @internal
   */
  async issueForClient(request: string, id: NodeId, lifetimeMs: number): Promise<string> {
    const { cluster, signer, texts } = this.#known
    const uri = textOfCertificateName({ cluster, role: 'client', id })
    const leaf = await clientCertificate(await publicKeyIn(request), uri, lifetimeMs, signer, this.#nowMs())
    return `${leaf.toString('pem')}\n${texts.certificates}`
  }

  /**
   * Whether a trusted CA has issued this certificate. The certificate may have expired.
   * @internal
   */
  hasIssued(certificate: X509Certificate): boolean {
    return this.#known.roots.some(
      ({ subject, publicKey }) => certificate.issuer === subject && certificate.verify(publicKey),
    )
  }

  /**
   * Whether the server with this id has been excluded, so that the CA issues no certificates to it.
   * @internal
   */
  leavesOut(id: NodeId): boolean {
    return this.#read?.texts.leftOut.includes(id) === true
  }

  /** @internal Adopts another config server's CA if it is newer. Throws for the CA of another cluster. */
  async adopt(texts: AuthorityTexts): Promise<void> {
    const theirs = await readAuthorityTexts(texts)
    const mine = this.#read
    if (mine !== undefined && mine.cluster !== theirs.cluster)
      throw new Error(`this CA belongs to cluster ${theirs.cluster}, not to ${mine.cluster}`)
    if (mine !== undefined && isNewer(mine, theirs)) return
    writeAuthority(this.#dataDir, theirs.texts)
    this.#read = theirs
  }

  get #known(): ReadAuthority {
    if (this.#read === undefined || !this.ready)
      throw new Error('this config server has not received the CA from another config server yet')
    return this.#read
  }
}

/**
 * Whether CA `a` is newer than CA `b`. If two rotations began at the same time, the comparison is deterministic, so
 * every server picks the same CA. If `a` and `b` have the same certificates, the one that excludes more servers counts
 * as newer.
 */
function isNewer(a: ReadAuthority, b: ReadAuthority): boolean {
  if (a.rank !== b.rank) return a.rank > b.rank
  if (a.texts.certificates !== b.texts.certificates) return a.texts.certificates > b.texts.certificates
  return a.texts.leftOut.length > b.texts.leftOut.length
}
