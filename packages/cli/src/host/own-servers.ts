// Lets a command on a host of the cluster connect to that host's servers at the address that they bind.
import { parseHostPort, textOfHostPort } from '@coppice/protocol'
import { localHostOf, probePort, reachLocally } from '@coppice/runtime/internal/helpers'
import { messageOf } from '@coppice/server/internal/base'
import { readMachine } from '@coppice/server/internal/host'
import { usesDataDir } from '@coppice/server/internal/security'
import type { Settings } from '../base/settings.ts'
import { warn } from '../base/warnings.ts'
import { readFlags } from '../settings/stored-flags.ts'

/** The data directories whose servers have been found on this host. */
const found = new Set<string>()

export async function reachOwnServers(settings: Settings): Promise<void> {
  const { data, bind } = settings
  if (!usesDataDir(settings) || found.has(data)) return
  const machine = readMachine(data)
  const bound = machine && (bind ?? storedBind(data))
  if (machine === undefined || typeof bound !== 'string') return
  const advertised = [machine.configServer.address, machine.replica.address]
  const local = advertised.map((address) => textOfHostPort({ ...parseHostPort(address)!, host: localHostOf(bound) }))
  // The directory does not prove that the servers run here: another container may have mounted their volume.
  const states = await Promise.all(local.map((address) => probePort(address)))
  if (states.every((state) => state === 'refused')) return
  reachLocally(advertised, bound)
  found.add(data)
}

/** A damaged file must not keep an operator from inspecting or repairing the cluster. */
function storedBind(data: string): unknown {
  try {
    return readFlags(data).bind
  } catch (error) {
    warn(messageOf(error))
    return undefined
  }
}
