// Keeps lmdb's lock file usable on a full btrfs, where even overwriting a page needs space. lmdb maps that file into memory,
// so a refused page kills the process with SIGBUS. Files of data keep copy-on-write, because btrfs has no checksums without it.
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
