// Tells a full disk from a failing one when an lmdb transaction fails (PROTOCOL 7 V4). lmdb aborts such a transaction and
// stays usable, so its writes can be repeated.
import { randomBytes } from 'node:crypto'
import { open, unlink } from 'node:fs/promises'
import { constants } from 'node:os'
import { noSpaceError } from './no-space.ts'

/** A transaction also copies some pages of the trees. */
const TREE_BYTES = 64 * 1024
/** Another program may take the space between the probe and the transaction, but hardly this often in a row. */
const MAX_IO_ERRORS = 5

/**
 * Returns a function that runs a transaction of about `bytes`, and may be called again after it has failed. If the disk
 * has no space, it rejects with an error that `noSpaceCodeOf` recognizes.
 */
export function repeatable(path: string, bytes: () => number, transact: () => Promise<unknown>): () => Promise<void> {
  let hasFailed = false
  return async () => {
    for (let ioErrors = 0; ;) {
      // lmdb prints every failure on stderr, so it gets only the attempts that may succeed.
      if (hasFailed) await probe(`${path}-probe`, bytes() + TREE_BYTES)
      try {
        return void (await transact())
      } catch (error) {
        hasFailed = true
        const { code, message } = error as { code?: number; message: string }
        const name = (['ENOSPC', 'EDQUOT'] as const).find((each) => code === constants.errno[each])
        if (name !== undefined) throw noSpaceError(name, message)
        // lmdb reports a write that a full disk has cut short as EIO. A failing disk passes the probe, and keeps failing.
        if (code !== constants.errno.EIO || ++ioErrors === MAX_IO_ERRORS) throw error
      }
    }
  }
}

async function probe(path: string, bytes: number): Promise<void> {
  const file = await open(path, 'w', 0o600)
  try {
    await unlink(path)
    await file.writeFile(randomBytes(bytes))
  } finally {
    await file.close()
  }
}
