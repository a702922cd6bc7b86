// Certificates for the tests of TLS: a CA in memory, and what it signs.
import { webcrypto } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import 'reflect-metadata'
import * as x509 from '@peculiar/x509'
import { afterAll } from 'vitest'
import { Credentials, fingerprintOf, certificatesIn, type AuthMode } from '@coppice/runtime'

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' }
const HOUR_MS = 3_600_000
x509.cryptoProvider.set(webcrypto)

const newKeys = (): Promise<webcrypto.CryptoKeyPair> =>
  webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify'])

export interface Issued {
  readonly key: string
  readonly chain: string
  readonly roots: string
}

export interface IssueOptions {
  readonly fromMs?: number
  readonly toMs?: number
  readonly uris?: readonly string[]
  /** An IP address for which the certificate is valid as a web server's. */
  readonly ip?: string
}

export class TestCa {
  readonly pem: string
  readonly #keys: webcrypto.CryptoKeyPair
  readonly #certificate: x509.X509Certificate

  private constructor(keys: webcrypto.CryptoKeyPair, certificate: x509.X509Certificate) {
    this.#keys = keys
    this.#certificate = certificate
    this.pem = certificate.toString('pem')
  }

  static async create(title = 'test'): Promise<TestCa> {
    const keys = await newKeys()
    const certificate = await x509.X509CertificateGenerator.createSelfSigned({
      name: `CN=${title}`,
      keys,
      signingAlgorithm: ALGORITHM,
      notBefore: new Date(Date.now() - HOUR_MS),
      notAfter: new Date(Date.now() + 24 * HOUR_MS),
      extensions: [
        new x509.BasicConstraintsExtension(true, undefined, true),
        new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true),
      ],
    })
    return new TestCa(keys, certificate)
  }

  /** A CA below this one. The chains that it issues end with itself, as those of cert-manager do. */
  async intermediate(title = 'intermediate'): Promise<TestCa> {
    const keys = await newKeys()
    const certificate = await x509.X509CertificateGenerator.create({
      subject: `CN=${title}`,
      issuer: this.#certificate.subject,
      publicKey: keys.publicKey,
      signingKey: this.#keys.privateKey,
      signingAlgorithm: ALGORITHM,
      notBefore: this.#certificate.notBefore,
      notAfter: this.#certificate.notAfter,
      extensions: this.#certificate.extensions,
    })
    return new TestCa(keys, certificate)
  }

  get fingerprint(): string {
    return fingerprintOf(certificatesIn(this.pem)[0]!)
  }

  /** A certificate of this name, `cluster/role/id`. */
  async issue(name: string, options: IssueOptions = {}): Promise<Issued> {
    const keys = await newKeys()
    const { fromMs = Date.now() - HOUR_MS, toMs = Date.now() + HOUR_MS, uris = [`coppice://${name}`] } = options
    const certificate = await x509.X509CertificateGenerator.create({
      subject: `CN=${name.replaceAll('/', ' ')}`,
      issuer: this.#certificate.subject,
      publicKey: keys.publicKey,
      signingKey: this.#keys.privateKey,
      signingAlgorithm: ALGORITHM,
      notBefore: new Date(fromMs),
      notAfter: new Date(toMs),
      extensions: [
        new x509.BasicConstraintsExtension(false, undefined, true),
        new x509.SubjectAlternativeNameExtension([
          ...uris.map((value) => ({ type: 'url' as const, value })),
          ...(options.ip === undefined ? [] : [{ type: 'ip' as const, value: options.ip }]),
        ]),
      ],
    })
    const key = Buffer.from(await webcrypto.subtle.exportKey('pkcs8', keys.privateKey)).toString('base64')
    return {
      key: `-----BEGIN PRIVATE KEY-----\n${key.replace(/(.{64})(?=.)/g, '$1\n')}\n-----END PRIVATE KEY-----\n`,
      chain: `${certificate.toString('pem')}\n${this.pem}\n`,
      roots: `${this.pem}\n`,
    }
  }

  /** Credentials in a data directory of their own. */
  async credentials(name: string, authMode: AuthMode = 'closed', options?: IssueOptions): Promise<Credentials> {
    return Credentials.write(newDataDir(), { ...(await this.issue(name, options)), authMode })
  }
}

const base = mkdtempSync(join(tmpdir(), 'coppice-tls-'))
afterAll(() => rmSync(base, { recursive: true }))

export const newDataDir = (): string => mkdtempSync(join(base, 'server-'))
