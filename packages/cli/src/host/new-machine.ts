// Builds the description of a new host from its addresses and server ids, and updates it when addresses change.
import { join } from 'node:path'
import { dialProblem } from '@coppice/protocol'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Machine, MachineServer } from '@coppice/server/internal/host'
import type { Place } from './place.ts'

/** `others` lists the cluster's config servers. The list is empty for the first host of a cluster. */
export function newMachine(
  place: Place,
  [configId, replicaId]: readonly [string, string],
  others: readonly MachineServer[] = [],
): Machine {
  const configServer = { id: configId, address: place.configServer }
  return {
    format: 1,
    configServer,
    replica: { id: replicaId, address: place.replica },
    configServers: others.length === 0 ? [configServer] : others.map(({ id, address }) => ({ id, address })),
    settled: others.length === 0,
  }
}

/** Returns the host with a new address. */
export function movedTo(place: Place, machine: Machine): Machine {
  const configServer = { ...machine.configServer, address: place.configServer }
  const replica = { ...machine.replica, address: place.replica }
  const configServers = machine.configServers.map((each) => (each.id === configServer.id ? configServer : each))
  return { ...machine, configServer, replica, configServers }
}

/** Returns the host with new addresses for the config servers. Throws a usage error for an unknown id. */
export async function withPeers(peers: readonly MachineServer[], machine: Machine, dataDir: string): Promise<Machine> {
  const listed = machine.configServers
  const isListed = ({ id }: MachineServer): boolean => listed.some((each) => each.id === id)
  // The list in machine.json lags behind the replica's, so a host that stopped just after a change may lack a voter.
  const stored = peers.every(isListed) ? [] : await storedConfigServers(join(dataDir, machine.replica.id))
  const configServers = [...listed, ...stored.filter((each) => !isListed(each))]
  const ids = configServers.map(({ id }) => id)
  for (const { id, address } of peers) {
    const problem = ids.includes(id)
      ? dialProblem(address)
      : `${id} is not a config server; the config servers are ${ids.join(', ')}`
    if (problem !== undefined) throw new ExitError(EXIT.usage, `--peers: ${problem}`)
  }
  // The host's own config server keeps the address that the host has recorded.
  const known = [machine.configServer, ...peers]
  return { ...machine, configServers: configServers.map((each) => known.find(({ id }) => id === each.id) ?? each) }
}

async function storedConfigServers(replicaDir: string): Promise<MachineServer[]> {
  const { readStoppedStore } = await import('@coppice/replica/server')
  const stored = (await readStoppedStore(replicaDir))?.meta.configServers ?? []
  return stored.map(({ id, address }) => ({ id, address }))
}
