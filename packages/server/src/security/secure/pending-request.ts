// The certificate signing request of an unsecured server. A copy is written to the server's data directory, so that an
// operator can tell which server made the request. The private key stays in memory until the certificate arrives.
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Credentials, makeDirectory } from '@coppice/runtime'

const pathIn = (dataDir: string): string => join(dataDir, 'tls', 'request.pem')

/** Returns undefined if the directory has no pending request. */
export function requestIn(dataDir: string): string | undefined {
  try {
    return readFileSync(pathIn(dataDir), 'utf8')
  } catch {
    return undefined
  }
}

export class PendingRequest {
  readonly text: string
  readonly #key: string
  readonly #dataDir: string

  private constructor(dataDir: string, key: string, text: string) {
    this.#dataDir = dataDir
    this.#key = key
    this.text = text
  }

  static async make(dataDir: string): Promise<PendingRequest> {
    const { newRequest } = await import('../authority/x509/request.ts')
    const { key, request } = await newRequest()
    makeDirectory(join(dataDir, 'tls'))
    writeFileSync(pathIn(dataDir), request)
    return new PendingRequest(dataDir, key, request)
  }

  /**
   * Stores the issued certificate together with the private key. Throws if the certificate was issued for another key.
   */
  certified({ chain, roots }: { readonly chain: string; readonly roots: string }): Credentials {
    const credentials = Credentials.write(this.#dataDir, { key: this.#key, chain, roots, authMode: 'both' })
    rmSync(pathIn(this.#dataDir), { force: true })
    return credentials
  }
}
