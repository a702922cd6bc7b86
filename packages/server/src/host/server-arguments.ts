// The arguments of a machine's servers: how `coppice server` is told what machine.json says. Secrets
// are none of them: a server finds its certificate in its directory.
import { join } from 'node:path'
import type { Machine, MachineServer } from './machine-file.js'

/** What both servers of a machine are told. */
export interface ServerSettings {
  readonly dataDir: string
  readonly logLevel: string
}

export function configServerArguments(machine: Machine, settings: ServerSettings): string[] {
  const { configServer: server, configServers } = machine
  const known = namesOf(configServers)
  // The first one forms a cluster of its own, whose group begins with this machine's replica alone.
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
  // By a host name too: the address behind it changes, as that of a container does at each start.
  return ['--id', id, '--listen', address, '--advertise', address, '--data', join(dataDir, id), '--log-level', logLevel]
}

function namesOf(servers: readonly MachineServer[]): string {
  return servers.map(({ id, address }) => `${id}=${address}`).join(',')
}
