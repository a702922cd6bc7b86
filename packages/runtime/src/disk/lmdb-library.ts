// Loads lmdb when the first store is opened. It is a native addon, which a cluster in memory does not need, and which
// Node's permission model may forbid.
import { fsyncSync } from 'node:fs'
import { assert } from '@coppice/protocol'
import { StartupError } from '../process/startup-error.ts'

/**
 * A key of a table. Arrays are ordered by their elements. This is not lmdb's own type, so that users of this package do
 * not need lmdb's types.
 */
export type LmdbKey = string | number | LmdbKey[]

/** lmdb exports its encoding of keys, but does not declare it. `open` has no type here, for the reason above. */
interface Library {
  readonly open: unknown
  keyValueToBuffer(this: void, key: LmdbKey): Uint8Array
  bufferToKeyValue(this: void, bytes: Uint8Array): LmdbKey
}

let library: Library | undefined

/** Must have resolved before a store is opened. Rejects with a StartupError if this process cannot use stores. */
export async function loadLmdb(): Promise<void> {
  if (isFsyncForbidden())
    throw new StartupError(
      'STORE_UNUSABLE',
      "a store on disk needs fsync, which Node's permission model forbids. Run without --permission and --permission-audit, or keep an embedded cluster in memory",
    )
  try {
    library ??= (await import('lmdb')) as unknown as Library
  } catch (error) {
    throw new StartupError('STORE_UNUSABLE', `lmdb cannot be loaded: ${(error as Error).message}`, error)
  }
}

export function lmdbLibrary(): Library {
  assert(library !== undefined, 'lmdb is loaded before a store is opened')
  return library
}

const NO_DESCRIPTOR = 2 ** 31 - 1

/** `process.permission` has no scope for this call, so only an attempt can tell. */
function isFsyncForbidden(): boolean {
  if (process.permission === undefined) return false
  try {
    fsyncSync(NO_DESCRIPTOR)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ERR_ACCESS_DENIED'
  }
  return false
}
