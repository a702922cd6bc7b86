// The entry by which each kind of store is recognized in a data directory. Neither kind of server imports the other,
// and each must refuse the other's directory.
import { existsSync } from 'node:fs'
import { join } from 'node:path'

/** The name of the lmdb environment of each kind of store. */
export const STORE_NAMES = { replica: 'replica.lmdb', config: 'register' } as const

/** Whether the data directory holds a store of this kind. */
export function hasStore(dataDir: string, kind: keyof typeof STORE_NAMES): boolean {
  return existsSync(join(dataDir, STORE_NAMES[kind]))
}
