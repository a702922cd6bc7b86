// A config server in this process, with its register on disk and its HTTP interface.
import { startConfigServer as start } from '@coppice/configsvc/server'
import type { RunningConfigServer, StartConfigServerOptions } from '@coppice/configsvc/server'
import { attachMonitor } from '@coppice/monitoring'

export * from '@coppice/configsvc/server'

/** Starts a config server, and resolves when it is listening. Rejects with a StartupError that gives the reason. */
export function startConfigServer(options: StartConfigServerOptions): Promise<RunningConfigServer> {
  return start(options, attachMonitor)
}
