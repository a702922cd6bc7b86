// Runs the servers of a host in the foreground, until a signal stops them.
import { resolve } from 'node:path'
import type { AdminClient } from '@coppice/clerk'
import { reachLocally } from '@coppice/runtime/internal/helpers'
import { queueStandardStreams, tuneCollector } from '@coppice/runtime/server'
import { ExitError, EXIT, messageOf } from '../base/exit.ts'
import { note } from '../base/note.ts'
import { hasConfigServerIn, withCandidate } from '../core/learned.ts'
import { Ending } from '../process/ending.ts'
import { adminOf } from './admin.ts'
import { fencedHostOf, fenceOfHost, refuseFencedHost } from './directory.ts'
import { readLearned } from './learned-servers.ts'
import type { Machine } from './machine-file.ts'
import type { ServerSettings } from './server-arguments.ts'
import { MachineServers } from './servers.ts'
import { HostReconciler } from './reconciler.ts'
import { readCrashReason } from '../base/crash-reason.ts'

export interface RunOptions {
  /** The file that runs the coppice command, which starts the replica. */
  readonly commandFile: string
  readonly servers: Omit<ServerSettings, 'dataDir'>
  /**
   * Whether the host has just been set up. If true, the command fails when a server cannot start. If false, a failing
   * server is restarted repeatedly while the host's other server keeps running.
   */
  readonly isNew: boolean
  /** Called once the servers are running. */
  readonly whenReady: (admin: AdminClient) => Promise<void> | void
}

/**
 * Runs the host's servers, and resolves when both have stopped after a signal. The caller must have locked the
 * directory.
 */
export async function runHost(dataDir: string, stored: Machine, options: RunOptions): Promise<void> {
  queueStandardStreams()
  const machine = withCandidate(stored, readLearned(dataDir))
  let copyMessage: string | undefined
  const refuseFenced = async (): Promise<void> => {
    if (copyMessage !== undefined) throw new ExitError(EXIT.conditionNotMet, copyMessage)
    await refuseFencedHost(fencedHostOf(resolve(dataDir), machine), EXIT.conditionNotMet)
  }
  await refuseFenced()
  tuneCollector()
  const { bind } = options.servers.configOptions
  if (bind !== undefined)
    Object.assign(process.env, reachLocally([machine.configServer.address, machine.replica.address], bind))
  const servers = new MachineServers({ ...options.servers, dataDir: resolve(dataDir) }, options.commandFile)
  const admin = await adminOf(dataDir, machine)
  const reconciler = new HostReconciler(dataDir, machine, servers, admin)
  const ending = new Ending()
  ending.onStop = async (signal) => {
    reconciler.stop()
    admin.close()
    await servers.stop(signal === 'SIGTERM' ? 'SIGTERM' : 'SIGINT')
  }
  // Stop the whole host if a server is fenced, which means that a restore or recovery has replaced its cluster. That
  // server would otherwise be restarted forever, and the host's other server belongs to the same replaced cluster.
  // The same holds for a server that has found another process with its store.
  servers.onDeath = (id, how) => {
    const crash = readCrashReason(resolve(dataDir, id))
    if (crash?.code === 'STORE_IN_USE') copyMessage ??= crash.words
    if (copyMessage !== undefined || fenceOfHost(dataDir, machine) !== undefined) void ending.stop()
    else if (!ending.begun) note(`${id} died (${how}) and is started again`)
  }
  const isVoter = hasConfigServerIn(machine, machine.configServers)
  const started = Promise.all([
    ...(isVoter ? [servers.startConfigServer(machine)] : []),
    servers.startReplica(machine),
  ]).then(() => options.whenReady(admin))
  try {
    await started
  } catch (error) {
    if (ending.begun) return ending.done.then(refuseFenced)
    if (!options.isNew) note(messageOf(error))
    else {
      await ending.stop()
      await refuseFenced()
      throw error instanceof Error && error.name === 'Error' ? new ExitError(EXIT.error, error.message) : error
    }
  }
  if (!ending.begun) reconciler.start()
  await ending.done
  await refuseFenced()
}
