// What a machine begins with, from its settings and the names that its servers got; and what changes
// when it moves.
import { dialProblem } from '@coppice/protocol'
import { CliError, EXIT } from '@coppice/server/internal/base'
import type { Machine, MachineServer } from '@coppice/server/internal/host'
import type { Settings } from '../base/settings.js'
import type { Place } from './place.js'

/** `others`: the cluster's config servers; none: it is the first machine of a cluster. */
export function newMachine(
  { zone, clockErrorMs }: Settings,
  place: Place,
  [configId, replicaId]: readonly [string, string],
  others: readonly MachineServer[] = [],
): Machine {
  const configServer = { id: configId, address: place.configServer }
  return {
    format: 1,
    configServer,
    replica: { id: replicaId, address: place.replica },
    ...(zone === undefined ? {} : { zone }),
    ...(clockErrorMs === undefined ? {} : { clockErrorMs }),
    configServers: others.length === 0 ? [configServer] : others.map(({ id, address }) => ({ id, address })),
    settled: others.length === 0,
  }
}

/** The same machine at another address. */
export function movedTo(place: Place, machine: Machine): Machine {
  const configServer = { ...machine.configServer, address: place.configServer }
  const replica = { ...machine.replica, address: place.replica }
  const configServers = machine.configServers.map((each) => (each.id === configServer.id ? configServer : each))
  return { ...machine, configServer, replica, configServers }
}

/** The same machine, told where config servers are now. Throws a usage error for one that it does not know. */
export function withPeers(peers: readonly MachineServer[], machine: Machine): Machine {
  const ids = machine.configServers.map(({ id }) => id)
  for (const { id, address } of peers) {
    const problem = ids.includes(id)
      ? dialProblem(address)
      : `${id} is not a config server; the config servers are ${ids.join(', ')}`
    if (problem !== undefined) throw new CliError(EXIT.usage, `--peers: ${problem}`)
  }
  // Where its own one is, the machine knows best.
  const known = [machine.configServer, ...peers]
  return {
    ...machine,
    configServers: machine.configServers.map((each) => known.find(({ id }) => id === each.id) ?? each),
  }
}
