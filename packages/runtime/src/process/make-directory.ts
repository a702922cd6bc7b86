// Creates a directory and its parents durably. Node's `recursive` option would give the parents the same mode, and in Node 26.9
// it loops forever in places such as /proc, where the system reports a missing parent for every attempt.
import { mkdirSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import { syncDirectoryNow } from '../disk/sync-directory.ts'

/**
 * Does nothing if the directory exists. By default only its owner can use a new directory; new parents get the usual
 * mode. Throws as `mkdirSync` does.
 */
export function makeDirectory(path: string, mode = 0o700): void {
  if (isDirectory(path)) return
  const parent = dirname(path)
  if (parent !== path) makeDirectory(parent, 0o777)
  try {
    mkdirSync(path, mode)
  } catch (error) {
    // Another process made it meanwhile.
    if (!isDirectory(path)) throw error
  }
  // A power failure could otherwise take the directory away, with all that has been flushed in it.
  syncDirectoryNow(parent)
}

function isDirectory(path: string): boolean {
  try {
    return statSync(path).isDirectory()
  } catch (error) {
    // With `throwIfNoEntry`, Node also hides that a parent is a file.
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false
    throw error
  }
}
