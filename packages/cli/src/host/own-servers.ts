// Lets a command on a host of the cluster connect to that host's servers at the address that they bind.
import { reachLocally } from '@coppice/runtime'
import { readMachine } from '@coppice/server/internal/host'
import type { Settings } from '../base/settings.js'
import { readFlags } from '../settings/stored-flags.js'

export function reachOwnServers({ config, data, dataGiven, bind }: Settings): void {
  // If the cluster was selected by its address, ignore the default data directory, which may belong to another cluster.
  const machine = config === undefined || dataGiven ? readMachine(data) : undefined
  const bound = machine && (bind ?? readFlags(data).bind)
  if (typeof bound === 'string') reachLocally([machine!.configServer.address, machine!.replica.address], bound)
}
