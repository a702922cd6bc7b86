// A server's key, certificate, trusted CAs and authentication mode. All listeners and dialers of a process share one
// Credentials object. The object reloads its files when they change.
import { createSecureContext } from 'node:tls'
import type { SecureContext, SecureContextOptions, X509Certificate } from '../../process/node-types.ts'
import { StartupError } from '../../process/startup-error.ts'
import { nameIn, type CertificateName } from './certificate-name.ts'
import { CredentialFiles, filesBelow, isSame, type CredentialPaths, type CredentialTexts } from './credential-files.ts'
import { certificatesIn, completeChain, fingerprintOf, keyFor, trustAnchors } from './pem.ts'
import { certificateProblem, contextProblem, keyProblem, orderProblem } from './pem-problems.ts'

/**
 * A server's authentication mode. `open` admits everyone. `both` admits everyone, and counts the clients that `closed`
 * would refuse. `closed` requires TLS, with an access token or a server's certificate. The JSON output of
 * `coppice status` names these modes `disabled`, `permissive` and `strict`.
 */
export type AuthMode = 'open' | 'both' | 'closed'

/** New PEM contents for some of the files. `chain` has the server's certificate first, then its CAs. */
export interface NewCredentials {
  readonly key?: string
  readonly chain?: string
  readonly roots?: string
}

interface Loaded {
  readonly texts: CredentialTexts
  readonly authMode: AuthMode
  readonly name: CertificateName
  readonly leaf: X509Certificate
  readonly serial: string
  readonly notBeforeMs: number
  readonly notAfterMs: number
  readonly rootFingerprints: readonly string[]
  readonly contextOptions: SecureContextOptions
  readonly context: SecureContext
  readonly callerContext: SecureContext
}

/** The key, certificate, trusted CAs and authentication mode of one server. */
export class Credentials {
  readonly #files: CredentialFiles
  #loaded: Loaded
  #problem: string | undefined
  readonly #listeners = new Set<() => void>()

  private constructor(files: CredentialFiles, texts: CredentialTexts) {
    this.#files = files
    this.#loaded = load(texts, files.paths)
  }

  /**
   * Loads the credentials in a data directory; undefined if it has none. Throws a StartupError if they are unusable.
   */
  static open(dataDir: string): Credentials | undefined {
    const files = new CredentialFiles(filesBelow(dataDir))
    const texts = files.read()
    return texts === undefined ? undefined : new Credentials(files, texts)
  }

  /** Writes credentials into a data directory, replacing any that it has. */
  static write(dataDir: string, parts: Required<NewCredentials> & { readonly authMode: AuthMode }): Credentials {
    const { authMode } = parts
    const files = new CredentialFiles(filesBelow(dataDir))
    const texts = { ...parts, authMode: authMode === 'open' ? '' : authMode }
    // Unusable credentials are not written.
    load(texts, files.paths)
    files.write(texts)
    return new Credentials(files, texts)
  }

  /**
   * Loads certificates that an external CA has issued, given the paths of their PEM files. The authentication mode is
   * `closed`, which enforces TLS and authentication.
   */
  static ofFiles(paths: { readonly ca: string; readonly cert: string; readonly key: string }): Credentials {
    const files = new CredentialFiles({ roots: paths.ca, chain: paths.cert, key: paths.key, authMode: undefined })
    return new Credentials(files, files.read()!)
  }

  get authMode(): AuthMode {
    return this.#loaded.authMode
  }

  /** The reason why the credential files on disk could not be loaded, or undefined if they are in use. */
  get problem(): string | undefined {
    return this.#problem
  }

  get name(): CertificateName {
    return this.#loaded.name
  }

  /** @internal Whether the certificate is valid for a host name. */
  hasName(name: string): boolean {
    // Others may own a name below a wildcard, which is harmless only while every request needs a token.
    const wildcards = this.authMode === 'closed'
    // OpenSSL takes a leading dot as a pattern.
    return /^\w/.test(name) && this.#loaded.leaf.checkHost(name, { subject: 'never', wildcards }) !== undefined
  }

  /** Serial number of the certificate, as hex. */
  get serial(): string {
    return this.#loaded.serial
  }

  get notBeforeMs(): number {
    return this.#loaded.notBeforeMs
  }

  get notAfterMs(): number {
    return this.#loaded.notAfterMs
  }

  /** The validity period of the certificate. */
  get certificate(): { readonly notBeforeMs: number; readonly notAfterMs: number } {
    const { notBeforeMs, notAfterMs } = this.#loaded
    return { notBeforeMs, notAfterMs }
  }

  /** The fingerprint (`sha256:…`) of each trusted CA, in the form in which it appears in cluster URLs. */
  get rootFingerprints(): readonly string[] {
    return this.#loaded.rootFingerprints
  }

  /** PEM of the certificate and its CAs. */
  get chain(): string {
    return this.#loaded.texts.chain
  }

  /** PEM of all trusted CAs. */
  get roots(): string {
    return this.#loaded.texts.roots
  }

  /** @internal The options for creating a TLS context. */
  get contextOptions(): SecureContextOptions {
    return this.#loaded.contextOptions
  }

  /** @internal The TLS context for new connections. */
  get context(): SecureContext {
    return this.#loaded.context
  }

  /** @internal The TLS context for connections on behalf of clients, which presents no certificate. */
  get callerContext(): SecureContext {
    return this.#loaded.callerContext
  }

  /**
   * Writes the given key, chain or roots to disk and starts to use them. Throws if the resulting credentials are
   * inconsistent, for example if the key does not match the certificate.
   */
  replace(parts: NewCredentials): void {
    this.#write({ ...this.#loaded.texts, ...parts })
  }

  setAuthMode(authMode: AuthMode): void {
    this.#write({ ...this.#loaded.texts, authMode: authMode === 'open' ? '' : authMode })
  }

  /** Calls `run` after each change. Returns a function that unsubscribes. */
  onChange(run: () => void): () => void {
    this.#listeners.add(run)
    if (this.#listeners.size === 1) this.#files.watch((texts) => this.#use(texts))
    return () => {
      this.#listeners.delete(run)
      if (this.#listeners.size === 0) this.#files.unwatch()
    }
  }

  /**
   * @internal Rereads the files, unless they are watched. A command that borrows a server's credentials calls this
   * before it connects, because the server may have replaced them since.
   */
  refresh(): void {
    if (this.#listeners.size > 0) return
    try {
      const texts = this.#files.read()
      if (texts !== undefined && !isSame(texts, this.#loaded.texts)) this.#use(texts)
    } catch (error) {
      if (!(error instanceof StartupError)) throw error
      this.#problem = error.message
    }
  }

  #write(texts: CredentialTexts): void {
    const loaded = load(texts, this.#files.paths)
    this.#files.write(texts)
    this.#become(loaded)
  }

  /**
   * Handles a change of the files by another process. Unusable files are reported, and the previous credentials stay in
   * use.
   */
  #use(texts: CredentialTexts): void {
    try {
      this.#become(load(texts, this.#files.paths))
    } catch (error) {
      if (!(error instanceof StartupError)) throw error
      this.#problem = error.message
      this.#notify()
    }
  }

  #become(loaded: Loaded): void {
    this.#loaded = loaded
    this.#problem = undefined
    this.#notify()
  }

  #notify(): void {
    for (const run of [...this.#listeners]) run()
  }
}

function load(texts: CredentialTexts, paths: CredentialPaths): Loaded {
  const chain = readCertificates(paths.chain, texts.chain)
  const leaf = chain[0]!
  const roots = readCertificates(paths.roots, texts.roots)
  const key = readKey(leaf, texts, paths)
  const name = nameIn(leaf)
  if (name === undefined)
    throw unusable(
      `the certificate in ${paths.chain} must have exactly one URI name of the form coppice://CLUSTER/ROLE/ID`,
    )
  if (!['', 'both', 'closed'].includes(texts.authMode))
    throw unusable(`${paths.authMode} must contain "both" or "closed"`)
  const ca = trustAnchors(roots)
  // Append the missing CA certificates only if an external CA issued the chain, because such a chain often lacks its
  // root. The cluster's own CA issues complete chains.
  const cert = paths.authMode === undefined ? completeChain(chain, roots) : texts.chain
  const contextOptions = { key, cert, ca, minVersion: 'TLSv1.3' } as const
  return {
    texts,
    authMode: texts.authMode === '' ? 'open' : (texts.authMode as AuthMode),
    name,
    leaf,
    serial: leaf.serialNumber.toLowerCase(),
    notBeforeMs: Date.parse(leaf.validFrom),
    notAfterMs: Date.parse(leaf.validTo),
    rootFingerprints: roots.map(fingerprintOf),
    contextOptions,
    context: contextOf(contextOptions, paths.chain),
    callerContext: createSecureContext({ ca, minVersion: 'TLSv1.3' }),
  }
}

function contextOf(options: SecureContextOptions, path: string): SecureContext {
  try {
    return createSecureContext(options)
  } catch (error) {
    throw unusable(`${path} cannot be used: ${contextProblem(error)}`)
  }
}

/** Returns at least one certificate. */
function readCertificates(path: string, text: string): X509Certificate[] {
  const problem = certificateProblem(text)
  const certificates = problem === undefined ? namingFile(path, () => certificatesIn(text)) : []
  if (certificates.length > 0) return certificates
  throw unusable(`${path} has no certificate: ${problem ?? 'it has no complete CERTIFICATE block'}`)
}

function readKey(leaf: X509Certificate, texts: CredentialTexts, paths: CredentialPaths): string {
  const missing = `${paths.key} has no key for the certificate in ${paths.chain}`
  const problem = keyProblem(texts.key)
  if (problem !== undefined) throw unusable(`${missing}: ${problem}`)
  const key = namingFile(paths.key, () => keyFor(leaf, texts.key))
  if (key !== undefined) return key
  const order = orderProblem(texts.chain, texts.key)
  throw unusable(order === undefined ? missing : `${paths.chain}: ${order}`)
}

function namingFile<T>(path: string, read: () => T): T {
  try {
    return read()
  } catch (error) {
    throw unusable(`${path} cannot be read: ${(error as Error).message}`)
  }
}

function unusable(message: string): StartupError {
  return new StartupError('CREDENTIALS_UNUSABLE', message)
}
