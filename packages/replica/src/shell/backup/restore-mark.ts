// A marker file that exists while a backup is being restored into a data directory. It keeps a partly restored
// directory from being mistaken for an empty or a complete one.
import { closeSync, existsSync, fsyncSync, openSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { StartupError } from '@coppice/runtime/server'
import { isStoreFile, STORE_FILE } from '../store/open-store.ts'

const MARK_FILE = 'restoring'

/** Throws if a restore into this directory was interrupted. */
export function refuseHalfRestored(dataDir: string): void {
  if (!existsSync(join(dataDir, MARK_FILE))) return
  throw new StartupError('STORE_UNUSABLE', `a restore into ${dataDir} was interrupted: repeat "coppice restore"`)
}

/** Throws if the directory holds a store, unless an interrupted restore left it there. */
export function refuseExistingStore(dataDir: string): void {
  if (existsSync(join(dataDir, STORE_FILE)) && !existsSync(join(dataDir, MARK_FILE)))
    throw new StartupError(
      'STORE_UNUSABLE',
      `${dataDir} already holds the data of a replica. A backup can be restored only into an empty directory: choose another directory, or rename this one`,
    )
}

/**
 * Creates the marker file that shows that a restore is in progress, and removes the remains of an interrupted restore.
 */
export function beginRestore(dataDir: string): void {
  refuseExistingStore(dataDir)
  writeFileSync(join(dataDir, MARK_FILE), '', { flush: true })
  for (const name of readdirSync(dataDir)) if (isStoreFile(name)) rmSync(join(dataDir, name), { recursive: true })
}

/** Removes the marker file that `beginRestore` created. All restored data must already be durable. */
export function endRestore(dataDir: string): void {
  rmSync(join(dataDir, MARK_FILE))
  if (process.platform === 'win32') return
  const dir = openSync(dataDir, 'r')
  fsyncSync(dir)
  closeSync(dir)
}
