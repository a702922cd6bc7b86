// Creates the directory of a server, a dev cluster or a workspace.
import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { makeDirectory } from '../process/make-directory.ts'
import { StartupError } from '../process/startup-error.ts'
import { noSpaceCodeOf } from './no-space.ts'

export const GIT_IGNORE_FILE = '.gitignore'

/**
 * Creates `dir` if necessary. A new or empty directory ignores itself in git, because it may be inside a project. One
 * that has files is left alone, because they may be the user's. Throws a StartupError.
 */
export function makeDataDir(dir: string): void {
  try {
    makeDirectory(dir)
    if (readdirSync(dir).length > 0) return
  } catch (error) {
    throw unusable(dir, 'used', error)
  }
  try {
    writeFileSync(join(dir, GIT_IGNORE_FILE), '# Written by Coppice. This directory holds data.\n*\n', { mode: 0o600 })
  } catch (error) {
    // A server must be able to start on a full disk.
    if (noSpaceCodeOf(error) === undefined) throw unusable(dir, 'written', error)
  }
}

export function unusable(dir: string, problem: 'used' | 'written', error: unknown): StartupError {
  const message = `data directory ${dir} cannot be ${problem}: ${(error as Error).message}`
  return new StartupError('DIRECTORY_UNUSABLE', message, error)
}
