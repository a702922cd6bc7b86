// Reads and changes the cluster id in the register of a stopped config server. Every accepted value contains the id, so
// all of them are rewritten. All acceptors make the same change, so a ballot still identifies exactly one value.
import { existsSync } from 'node:fs'
import { openStoredCluster, type Lmdb, type StoredCluster } from '@coppice/runtime/server'
import type { RecoveredRegister } from '../core/io.ts'
import { entriesOf, readAll, REMEDY, TABLE } from './register-store.ts'
import { registerDir } from './register-dir.ts'

/**
 * Opens a stopped config server's register to read or change its cluster id. Returns undefined if the directory has no
 * register. Rejects with a StartupError if the register cannot be used.
 */
export async function openRegisterCluster(dir: string): Promise<StoredCluster | undefined> {
  const path = registerDir(dir)
  if (!existsSync(path)) return undefined
  const accepted = (lmdb: Lmdb): RecoveredRegister['accepted'] =>
    readAll(lmdb.table(TABLE), path, undefined)?.accepted ?? []
  return openStoredCluster(
    dir,
    path,
    { tables: [TABLE], remedy: REMEDY },
    {
      read: (lmdb) => accepted(lmdb)[0]?.value.clusterId ?? '',
      write: (lmdb, clusterId) => {
        for (const each of accepted(lmdb)) {
          const { group } = each.value
          const renamed = { ...each, value: { ...each.value, clusterId } }
          for (const entry of entriesOf({ kind: 'accepted', group, accepted: renamed })) lmdb.table(TABLE).put(...entry)
        }
      },
    },
  )
}
