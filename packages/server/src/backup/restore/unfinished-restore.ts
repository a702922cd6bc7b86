// Makes `init --restore` all or nothing. The replica's directory is fenced from before the first file is written until
// the host is set up. No server starts on a fenced directory, so it cannot hold a client's write, and may be discarded.
import { existsSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { makeDirectory } from '@coppice/runtime'
import { fenceKindOf, isFenceFile, setFence } from '@coppice/runtime/server'
import { MACHINE_FILE } from '../../host/machine-file.ts'

/** The message of the fence during a restore. */
const RESTORE_INTERRUPTED = 'a restore was interrupted. Run "coppice init --restore" again'

/** The ids of the first host's servers. */
export const FIRST_SERVERS = ['c1', 'r1'] as const
const [CONFIG_SERVER, REPLICA] = FIRST_SERVERS

export function hasUnfinishedRestore(dataDir: string): boolean {
  return fenceKindOf(join(dataDir, REPLICA)) === 'restore'
}

/** Does nothing if the servers' directories already hold files, because those must survive a failure. */
export function beginHostRestore(dataDir: string): void {
  if (serverFiles(dataDir).length > 0) return
  makeDirectory(join(dataDir, REPLICA))
  setFence(join(dataDir, REPLICA), RESTORE_INTERRUPTED, 'restore')
}

/** Commits the restore. */
export function endHostRestore(dataDir: string): void {
  if (hasUnfinishedRestore(dataDir)) setFence(join(dataDir, REPLICA), undefined)
}

/** The caller has locked the host's directory. */
export function discardUnfinishedRestore(dataDir: string): void {
  if (!hasUnfinishedRestore(dataDir)) return
  for (const path of [join(dataDir, MACHINE_FILE), ...serverFiles(dataDir)])
    rmSync(path, { recursive: true, force: true })
  setFence(join(dataDir, REPLICA), undefined)
}

/** Leaves out the fence, and the compiled state machines that an operator may supply for a backup without code. */
function serverFiles(dataDir: string): string[] {
  return [CONFIG_SERVER, REPLICA]
    .map((id) => join(dataDir, id))
    .filter((dir) => existsSync(dir))
    .flatMap((dir) =>
      readdirSync(dir).flatMap((name) => (name === 'machine' || isFenceFile(name) ? [] : [join(dir, name)])),
    )
}
