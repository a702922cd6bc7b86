import { join } from 'node:path'

/**
 * Returns the directory of the register in a config server's data directory.
 * @internal
 */
export function registerDir(dataDir: string): string {
  return join(dataDir, 'register')
}
