// Puts a backup into the directory of the first replica of a new cluster.
import type { RestoredReplica, RestoreReplicaOptions } from '@coppice/replica/server'
import { backupAt } from '@coppice/server/internal/backup'
import { loadMergeables } from '@coppice/server/internal/machines'
import { note } from '../base/output.js'
import type { Settings } from '../base/settings.js'
import { naming } from './naming.js'

/** The replica that shall have it. */
export interface RestoreTarget {
  readonly id: string
  /** Of its data. */
  readonly directory: string
  /** Refuse the backup of another group. */
  readonly group?: string
  readonly above?: number | undefined
}

export interface Restored {
  readonly id: string
  readonly directory: string
  readonly cluster: string
  readonly group: string
  /** Where the backup ended, and where the new log begins. */
  readonly backupIndex: number
  readonly index: number
}

export async function restoreInto(
  settings: Settings,
  path: string,
  { directory, ...target }: RestoreTarget,
): Promise<Restored> {
  const options = { backup: backupAt(path), dataDir: directory, report: note, ...target }
  const { backup, index } = await naming(path, restored(settings, options))
  return { id: target.id, directory, cluster: backup.cluster, group: backup.group, backupIndex: backup.index, index }
}

async function restored(
  { mergeables, machine }: Settings,
  options: Omit<RestoreReplicaOptions, 'machine'>,
): Promise<RestoredReplica> {
  if (machine === undefined) {
    const { restoreVkvReplica } = await import('@coppice/vkv/server')
    const own = mergeables === undefined ? undefined : await loadMergeables(mergeables)
    return restoreVkvReplica({ ...options, mergeables: own })
  }
  const { restoreReplica } = await import('@coppice/replica/server')
  const { loadMachine } = await import('@coppice/server/internal/machines')
  return restoreReplica({ ...options, machine: await loadMachine(machine, options.dataDir) })
}

export function restoredWords({ id, cluster, group, backupIndex, index }: Restored): string {
  return `${id} holds group ${group} of cluster ${cluster} up to index ${backupIndex}, and goes on at ${index}`
}
