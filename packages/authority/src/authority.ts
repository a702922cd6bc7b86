// The CA of a cluster, as one config server has it. Config servers hand it to each other; the one
// with the newest wins.
import type { NodeId } from '@coppice/protocol'
import { textOfCertificateName, wallMs, type CertificateName } from '@coppice/runtime'
import { StartupError } from '@coppice/runtime/server'
import { readAuthority, writeAuthority } from './authority-files.js'
import { firstAuthority, readAuthorityTexts, type AuthorityTexts, type ReadAuthority } from './authority-texts.js'
import { clientCertificate, leafCertificate } from './certificates.js'
import type { X509Certificate } from './node-types.js'
import { publicKeyIn } from './request.js'

/** Whose certificate is made: the cluster's name is the authority's own. */
export type ServerName = Pick<CertificateName, 'role' | 'id'>

/** The CA of a cluster: issues the certificates of its servers. */
export class Authority {
  readonly #dataDir: string
  readonly #nowMs: () => number
  #read: ReadAuthority | undefined

  private constructor(dataDir: string, nowMs: () => number, read: ReadAuthority | undefined) {
    this.#dataDir = dataDir
    this.#nowMs = nowMs
    this.#read = read
  }

  /**
   * Makes the CA of a new cluster; one that is in the directory already stays, so that what failed
   * half-way may be done again.
   */
  static async create(dataDir: string, cluster: string, nowMs = wallMs): Promise<Authority> {
    const authority = await Authority.open(dataDir, nowMs)
    if (!authority.ready) await authority.adopt(await firstAuthority(cluster, nowMs()))
    return authority
  }

  /** What a config server's data directory has. It may have none yet: another one hands it over. */
  static async open(dataDir: string, nowMs = wallMs): Promise<Authority> {
    const texts = readAuthority(dataDir)
    if (texts === undefined) return new Authority(dataDir, nowMs, undefined)
    const read = await readAuthorityTexts(texts).catch((error: Error) => {
      throw new StartupError('CREDENTIALS_UNUSABLE', `the CA in ${dataDir}/tls cannot be used: ${error.message}`)
    })
    return new Authority(dataDir, nowMs, read)
  }

  /** False: no other config server has handed it over yet. */
  get ready(): boolean {
    return this.#read !== undefined
  }

  /** Random name of the cluster, as in certificates. */
  get cluster(): string {
    return this.#known.cluster
  }

  /** PEM of the CAs to be trusted: two while one is being replaced. */
  get roots(): string {
    return this.#known.roots.map(String).join('')
  }

  /** @internal To hand over. */
  get texts(): AuthorityTexts | undefined {
    return this.#read?.texts
  }

  /**
   * A certificate for the public key in `request` (PEM), followed by those of the CA. `hosts`:
   * names or IP addresses where the server listens.
   */
  async issue(request: string, name: ServerName, hosts: readonly string[]): Promise<string> {
    const { cluster, signer, texts } = this.#known
    const uri = textOfCertificateName({ cluster, ...name })
    const leaf = await leafCertificate(await publicKeyIn(request), uri, hosts, signer, this.#nowMs())
    return `${leaf.toString('pem')}\n${texts.certificates}`
  }

  /** @internal A client certificate for the public key in `request` (PEM), followed by those of the CA. */
  async issueForClient(request: string, id: NodeId, lifetimeMs: number): Promise<string> {
    const { cluster, signer, texts } = this.#known
    const uri = textOfCertificateName({ cluster, role: 'client', id })
    const leaf = await clientCertificate(await publicKeyIn(request), uri, lifetimeMs, signer, this.#nowMs())
    return `${leaf.toString('pem')}\n${texts.certificates}`
  }

  /** @internal Whether this certificate is from a CA that is trusted; it may have ended. */
  hasIssued(certificate: X509Certificate): boolean {
    return this.#known.roots.some(
      ({ subject, publicKey }) => certificate.issuer === subject && certificate.verify(publicKey),
    )
  }

  /** @internal Whether this server gets no certificate any more. */
  leavesOut(id: NodeId): boolean {
    return this.#known.texts.leftOut.includes(id)
  }

  /** @internal Takes what another config server has, if that is newer; throws for another cluster's. */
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
    if (this.#read === undefined)
      throw new Error('this config server has not received the CA from another config server yet')
    return this.#read
  }
}

/**
 * Of two that were begun at once the same one wins everywhere; of two states of one, the one that
 * leaves out more servers.
 */
function isNewer(a: ReadAuthority, b: ReadAuthority): boolean {
  if (a.rank !== b.rank) return a.rank > b.rank
  if (a.texts.certificates !== b.texts.certificates) return a.texts.certificates > b.texts.certificates
  return a.texts.leftOut.length > b.texts.leftOut.length
}
