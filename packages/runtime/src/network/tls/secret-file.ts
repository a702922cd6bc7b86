// Small files that only their owner may read.
import { readFileSync } from 'node:fs'
import { StartupError } from '../../process/startup-error.ts'
import { replaceFile } from '../../disk/replace-file.ts'

/** Returns undefined if the file does not exist. Throws a StartupError if it cannot be read. */
export function readSecret(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw new StartupError('CREDENTIALS_UNUSABLE', `${path} cannot be read: ${(error as Error).message}`)
  }
}

/** Replaces a file, atomically and durably, with one that only its owner may read. */
export function replaceSecret(path: string, text: string): void {
  replaceFile(path, text, { mode: 0o600 })
}
