// Keeps lmdb usable on a full btrfs, where even overwriting a page needs space. lmdb maps its lock file into memory, so a
// refused page kills the process with SIGBUS, and it accepts no further transaction after a refused header.
import { spawnSync } from 'node:child_process'
import { statfsSync, statSync } from 'node:fs'

const BTRFS = 0x9123683e

/**
 * Has a file on btrfs overwritten in place. The attribute takes effect only on an empty file. Node cannot set it, and
 * without the program `chattr` the file stays as it is.
 */
export function disableCopyOnWrite(path: string): void {
  if (process.platform !== 'linux' || statSync(path).size > 0 || statfsSync(path).type >>> 0 !== BTRFS) return
  spawnSync('chattr', ['+C', '--', path], { stdio: 'ignore' })
}
