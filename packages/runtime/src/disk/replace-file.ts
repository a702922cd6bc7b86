// Replaces a small file atomically: a reader, and the next start after a crash, finds either the old or the new content.
// The content is written to PATH.new, flushed and renamed. The rename is durable once the directory has been flushed.
import { renameSync, rmSync, writeFileSync } from 'node:fs'
import { rename, rm, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { explainNoSpace } from './no-space.ts'
import { syncDirectoryNow } from './sync-directory.ts'

export interface ReplaceOptions {
  /** The permissions, before the umask is applied. */
  readonly mode?: number
  /** False for a file that a power failure may damage, and whose writer must not wait for the disk. */
  readonly isDurable?: boolean
}

const nextOf = (path: string): string => `${path}.new`

/** Returns when the new content is durable. After a failure to write, the old content is still there. */
export function replaceFile(path: string, text: string, { mode, isDurable = true }: ReplaceOptions = {}): void {
  const next = nextOf(path)
  try {
    writeFileSync(next, text, { mode, flush: isDurable })
    renameSync(next, path)
  } catch (error) {
    try {
      rmSync(next, { force: true })
    } catch {
      // The first error names the cause, and the next replacement overwrites what is left.
    }
    throw explainNoSpace(path, error)
  }
  if (isDurable) syncDirectoryNow(dirname(path))
}

/** Like `replaceFile`, but it does not block, and the caller flushes the directory after its last file. */
export async function replaceFileInBatch(path: string, text: string): Promise<void> {
  const next = nextOf(path)
  try {
    await writeFile(next, text, { flush: true })
    await rename(next, path)
  } catch (error) {
    await rm(next, { force: true }).catch(() => undefined)
    throw explainNoSpace(path, error)
  }
}
