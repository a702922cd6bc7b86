// Accesses the cluster id in the metadata of a replica that is not running.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { nodeFiles, openStoredCluster, type StoredCluster } from '@coppice/runtime/server'
import { recordsIn } from '../log/segment-files.ts'
import { LOG_DIR, STORE_FILE } from './open-store.ts'
import { needMark, putMark, REMEDY } from './lmdb/store-metadata.ts'
import { TABLES, tablesOf } from './lmdb/store-tables.ts'

/**
 * Returns undefined if the directory has no replica store. Rejects with a StartupError that says why the store cannot
 * be used.
 */
export async function openReplicaCluster(dir: string): Promise<StoredCluster | undefined> {
  const path = join(dir, STORE_FILE)
  if (!existsSync(path)) return undefined
  return openStoredCluster(
    dir,
    path,
    { tables: TABLES, used: () => recordsIn(nodeFiles, join(dir, LOG_DIR)), remedy: REMEDY },
    {
      read: (lmdb) => needMark(tablesOf(lmdb, path), 'meta').clusterId,
      write: (lmdb, clusterId) => {
        const tables = tablesOf(lmdb, path)
        const meta = needMark(tables, 'meta')
        if (meta.clusterId !== clusterId)
          putMark(tables, 'meta', { ...meta, clusterId, isRolledBack: true, rolledBackIn: meta.epoch })
      },
    },
  )
}
