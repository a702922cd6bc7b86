// The files of a server's credentials. Each file is replaced atomically, in an order that lets a starting server find a
// matching key and certificate at every moment.
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { FileChanges } from '../../disk/file-changes.ts'
import { makeDirectory } from '../../process/make-directory.ts'
import { StartupError } from '../../process/startup-error.ts'
import { readSecret, replaceSecret } from './secret-file.ts'

/** The contents of the files. `authMode` is '' if no authentication mode is stored. */
export interface CredentialTexts {
  readonly key: string
  readonly chain: string
  readonly roots: string
  readonly authMode: string
}

/** The paths of the files. `authMode` is undefined if the authentication mode is not stored. */
export interface CredentialPaths {
  readonly key: string
  readonly chain: string
  readonly roots: string
  readonly authMode: string | undefined
}

/** The paths below a server's data directory. */
export function filesBelow(dataDir: string): CredentialPaths {
  const at = (name: string): string => join(dataDir, 'tls', name)
  return { key: at('server.key'), chain: at('server.crt'), roots: at('roots.crt'), authMode: at('door') }
}

export class CredentialFiles {
  readonly paths: CredentialPaths
  #known: CredentialTexts | undefined
  /** File contents that the last check found to be changed. They are used if the next check finds the same contents. */
  #found: CredentialTexts | undefined
  #changes: FileChanges | undefined

  constructor(paths: CredentialPaths) {
    this.paths = paths
  }

  /** Returns undefined if the server has never had credentials. */
  read(): CredentialTexts | undefined {
    const { key, chain, roots, authMode } = this.paths
    const stated = authMode === undefined ? 'closed' : readSecret(authMode)
    // The server has no credentials only if both the mode and the certificate are missing. A stored mode without a
    // certificate means that files were lost, and such a server must not start without authentication.
    if (authMode !== undefined && stated === undefined && readSecret(chain) === undefined) return undefined
    this.#known = { key: needed(key), chain: needed(chain), roots: needed(roots), authMode: (stated ?? '').trim() }
    return this.#known
  }

  write(texts: CredentialTexts): void {
    const { key, chain, roots, authMode } = this.paths
    makeDirectory(join(chain, '..'))
    const writeAuthMode = (): void => {
      if (authMode !== undefined) put(authMode, texts.authMode === '' ? '' : `${texts.authMode}\n`)
    }
    // If the new authentication mode is `closed` (enforced), write the mode first, so that a crash partway through does
    // not leave authentication disabled.
    if (texts.authMode === 'closed') writeAuthMode()
    const keyBefore = readSecret(key) ?? ''
    // Keep the old key in the file next to the new key, because the old key is needed until the new certificate has
    // been written.
    if (keyBefore !== texts.key) put(key, texts.key + keyBefore)
    put(roots, texts.roots)
    put(chain, texts.chain)
    put(key, texts.key)
    if (texts.authMode !== 'closed') writeAuthMode()
    this.#known = texts
  }

  /** Reports changes by other processes, until `unwatch`. */
  watch(onChange: (texts: CredentialTexts) => void): void {
    const paths = Object.values(this.paths).filter((path) => path !== undefined)
    this.#changes = new FileChanges(paths, () => this.#check(onChange))
  }

  unwatch(): void {
    this.#changes?.close()
  }

  /** Resolves with whether the files must be checked again soon. */
  async #check(onChange: (texts: CredentialTexts) => void): Promise<boolean> {
    const before = this.#known!
    const texts = await this.#readNow(before.authMode)
    const last = this.#found
    this.#found = undefined
    // Check again if a file was unreadable, or if this process itself changed the files during the read.
    if (texts === undefined || before !== this.#known) return true
    if (isSame(before, texts)) return false
    // The files change one after the other, so new contents are used only after two consecutive checks have found the
    // same contents.
    if (last === undefined || !isSame(last, texts)) {
      this.#found = texts
      return true
    }
    this.#known = texts
    onChange(texts)
    return false
  }

  /** Returns undefined if a file cannot be read, so that an unreadable file never disables authentication. */
  async #readNow(previousAuthMode: string): Promise<CredentialTexts | undefined> {
    const read = (path: string): Promise<string | undefined> => readFile(path, 'utf8').catch(() => undefined)
    const { paths } = this
    const [key, chain, roots] = await Promise.all([paths.key, paths.chain, paths.roots].map(read))
    const authMode = (paths.authMode === undefined ? undefined : await read(paths.authMode))?.trim() ?? previousAuthMode
    return key === undefined || chain === undefined || roots === undefined ? undefined : { key, chain, roots, authMode }
  }
}

function put(path: string, text: string): void {
  if (readSecret(path) !== text) replaceSecret(path, text)
}

export function isSame(a: CredentialTexts, b: CredentialTexts): boolean {
  return a.key === b.key && a.chain === b.chain && a.roots === b.roots && a.authMode === b.authMode
}

function needed(path: string): string {
  const text = readSecret(path)
  if (text === undefined) throw new StartupError('CREDENTIALS_UNUSABLE', `${path} is missing`)
  return text
}
