// Small files that nobody but their own user may read.
import { closeSync, fsyncSync, openSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { StartupError } from '../process/startup-error.js'

/** undefined: there is none. Throws a StartupError for one that cannot be read. */
export function readSecret(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw new StartupError('CREDENTIALS_UNUSABLE', `${path} cannot be read: ${(error as Error).message}`)
  }
}

/** The new one is on the disk before the old one goes. */
export function replaceSecret(path: string, text: string): void {
  const next = `${path}.new`
  const file = openSync(next, 'w', 0o600)
  try {
    writeFileSync(file, text)
    fsyncSync(file)
  } finally {
    closeSync(file)
  }
  renameSync(next, path)
}
