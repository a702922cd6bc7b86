// Reads and changes the cluster id in the store of a stopped server.
import type { ClusterId } from '@coppice/protocol'
import { StartupError } from '../process/startup-error.ts'
import { lockDataDir } from './data-dir-lock.ts'
import { loadLmdb } from './lmdb-library.ts'
import { openLmdb, type Lmdb, type LmdbOptions } from './lmdb.ts'

/** The open store of a stopped server. The server cannot start until `close` has been called. */
export interface StoredCluster {
  /** '' if the server has not learned its cluster id yet. */
  readonly clusterId: ClusterId
  /** Changes the cluster id. The change is durable when the promise resolves. */
  rename(to: ClusterId): Promise<void>
  close(): Promise<void>
}

/** Reads and writes the cluster id in one kind of store. */
export interface ClusterMark {
  /** Throws a StartupError when the store cannot be trusted. */
  read(lmdb: Lmdb): ClusterId
  /** Writes the cluster id. Must be called inside an lmdb commit. */
  write(lmdb: Lmdb, to: ClusterId): void
}

/** Locks the directory and opens the existing store at `path`. Rejects with a StartupError that gives the reason. */
export async function openStoredCluster(
  dir: string,
  path: string,
  options: Omit<LmdbOptions, 'onFailure'>,
  mark: ClusterMark,
): Promise<StoredCluster> {
  await loadLmdb()
  const lock = await lockDataDir(dir, 'coppice reset-cluster-id')
  let lmdb: Lmdb | undefined
  const close = async (): Promise<void> => {
    await lmdb?.close()
    lock.release()
  }
  try {
    const { promise: failed, reject: refuse } = Promise.withResolvers<never>()
    failed.catch(() => undefined)
    const onFailure = (reason: string): void =>
      refuse(new StartupError('STORE_UNUSABLE', `store ${path} cannot be written: ${reason}`))
    const opened = openLmdb(path, { ...options, onFailure })
    lmdb = opened
    const rename = (to: ClusterId): Promise<void> => {
      const renamed = new Promise<void>((durable) => opened.commit(() => mark.write(opened, to), durable))
      return Promise.race([renamed, failed])
    }
    return { clusterId: mark.read(opened), rename, close }
  } catch (error) {
    await close()
    throw error
  }
}
