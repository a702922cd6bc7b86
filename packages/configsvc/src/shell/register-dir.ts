// The entries of a config server's data directory that hold its register.
import { join } from 'node:path'
import { STORE_NAMES } from '@coppice/runtime/server'

/** Returns the directory of the register in a config server's data directory. */
export function registerDir(dataDir: string): string {
  return join(dataDir, STORE_NAMES.config)
}

/** Whether an entry of a data directory belongs to the register. */
export function isRegisterFile(name: string): boolean {
  return name.startsWith(STORE_NAMES.config)
}
