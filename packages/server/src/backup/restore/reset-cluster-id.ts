// Gives restored copies of data directories a new cluster id. The restored cluster will reuse the epochs that were issued
// after the copies were taken, and a custom state machine also the indexes and client ids. A client or server that has
// seen the newer data must therefore not mistake the restored cluster for the original.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { openRegisterCluster } from '@coppice/configsvc/server'
import { groupDirectory, groupsIn, openReplicaCluster } from '@coppice/replica/server'
import { fenceOf, type StoredCluster } from '@coppice/runtime/server'
import { EXIT, ExitError } from '../../base/exit.ts'
import { readClusterFile } from '../../host/cluster-file.ts'

/** Data directories of the servers of a dev cluster, or the directory itself. */
export function serverDirsIn(directory: string): string[] {
  const dev = readClusterFile(directory)
  if (dev === undefined) return [directory]
  const all = [...dev.configServers, ...dev.replicas].map(({ id }) => join(directory, id))
  // A replica that never ran has no directory.
  return all.filter((each) => existsSync(each))
}

/** Opens and checks all directories before it changes any. */
export async function resetClusterId(directories: readonly string[], to: string): Promise<void> {
  const stores: StoredCluster[] = []
  try {
    for (const directory of directories) {
      stores.push(await openStore(directory))
      for (const group of groupsIn(directory)) {
        const store = await openReplicaCluster(groupDirectory(directory, group))
        if (store !== undefined) stores.push(store)
      }
    }
    // An interrupted earlier run may already have given some of the directories the new id.
    const old = new Set(stores.map(({ clusterId }) => clusterId).filter((id) => id !== '' && id !== to))
    if (old.size > 1)
      throw new ExitError(EXIT.conditionNotMet, `the directories belong to different clusters: ${[...old].join(', ')}`)
    // Skip a directory that has no cluster id yet. Its server will receive the id from the config servers.
    for (const store of stores) if (store.clusterId !== '') await store.rename(to)
  } finally {
    for (const store of stores) await store.close()
  }
}

async function openStore(directory: string): Promise<StoredCluster> {
  // Under another id, this data could neither be compared with its successor's nor fence that cluster.
  const fence = fenceOf(directory)
  if (fence !== undefined) throw new ExitError(EXIT.conditionNotMet, fence)
  const store = (await openRegisterCluster(directory)) ?? (await openReplicaCluster(directory))
  if (store !== undefined) return store
  throw new ExitError(EXIT.notFound, `${directory} holds no data of a config server or a replica`)
}
