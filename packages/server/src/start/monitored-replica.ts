// A replica in this process, with its store on disk and its HTTP interface.
import { attachMonitor } from '@coppice/monitoring'
import { startReplica as start, type RunningReplica, type StartReplicaOptions } from '@coppice/replica/server'

export * from '@coppice/replica/server'

/**
 * Resolves when the replica has loaded its state and is running. Additional groups of the process start as they are
 * loaded. Rejects with a StartupError that says why the replica cannot start.
 */
export function startReplica(options: StartReplicaOptions): Promise<RunningReplica> {
  return start(options, attachMonitor)
}
