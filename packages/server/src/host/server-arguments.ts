// Translates machine.json into the arguments of `coppice server`. The arguments contain no secrets, because a server
// reads its certificate from its directory.
import { join } from 'node:path'
import type { Machine, MachineServer } from './machine-file.js'

/** The settings that both servers of a host get. */
export interface ServerSettings {
  readonly dataDir: string
  readonly logLevel: string
}

export function configServerArguments(machine: Machine, settings: ServerSettings): string[] {
  const { configServer: server, configServers } = machine
  const known = namesOf(configServers)
  // The first config server forms a new cluster, whose group starts with only this host's replica.
  const isFirst = configServers.every(({ id }) => id === server.id)
  const part = isFirst ? ['--peers', known, '--wanted', '1'] : ['--join', known]
  return ['server', 'configsvc', ...common(server, settings), ...part]
}

export function replicaArguments(machine: Machine, settings: ServerSettings): string[] {
  const { replica, zone, clockErrorMs, configServers } = machine
  const optional = [
    ...(zone === undefined ? [] : ['--zone', zone]),
    ...(clockErrorMs === undefined ? [] : ['--clock-error', `${clockErrorMs}ms`]),
    ...(machine.machine === undefined ? [] : ['--machine', machine.machine]),
    ...(machine.machines === undefined ? [] : ['--machines', machine.machines]),
  ]
  return ['server', 'replica', ...common(replica, settings), '--config', namesOf(configServers), ...optional]
}

function common({ id, address }: MachineServer, { dataDir, logLevel }: ServerSettings): string[] {
  // A host name is advertised as given, because its IP address may change, as that of a container does at each start.
  return ['--id', id, '--listen', address, '--advertise', address, '--data', join(dataDir, id), '--log-level', logLevel]
}

function namesOf(servers: readonly MachineServer[]): string {
  return servers.map(({ id, address }) => `${id}=${address}`).join(',')
}
