// Translates machine.json into the options of `serveConfig` and the arguments of `coppice server`. They
// contain no secrets, because a server reads its certificate from its directory.
import { join } from 'node:path'
import type { LogLevel } from '@coppice/runtime/server'
import type { ServeConfigOptions } from '../start/config-server.ts'
import type { Machine, MachineServer } from './machine-file.ts'

/** The settings of a host's servers. */
export interface ServerSettings {
  readonly dataDir: string
  /** The log level and the options of the config server in this process. */
  readonly logLevel: LogLevel
  readonly configOptions: Partial<ServeConfigOptions>
  /** The flags of servers in child processes, which read the environment and coppice.json themselves. */
  readonly configFlags: readonly string[]
  readonly replicaFlags: readonly string[]
}

export function configServerOptions(machine: Machine, settings: ServerSettings): ServeConfigOptions {
  const { dataDir, configOptions } = settings
  const { configServer, configServers } = machine
  const { id, address } = configServer
  // The first config server forms a new cluster, whose group starts with only this host's replica.
  const isFirst = configServers.every((server) => server.id === id)
  const part = isFirst ? { peers: configServers, wanted: 1 } : { join: configServers }
  return { ...configOptions, id, listen: address, advertise: address, dataDir: join(dataDir, id), ...part }
}

export function configServerArguments(machine: Machine, settings: ServerSettings): string[] {
  const { peers, wanted } = configServerOptions(machine, settings)
  const known = namesOf(machine.configServers)
  const part = peers === undefined ? ['--join', known] : ['--peers', known, '--wanted', String(wanted)]
  return ['server', 'configsvc', ...common(machine.configServer, settings), ...settings.configFlags, ...part]
}

export function replicaArguments(machine: Machine, settings: ServerSettings): string[] {
  const { replica, configServers } = machine
  return [
    'server',
    'replica',
    ...common(replica, settings),
    ...settings.replicaFlags,
    ...(machine.standby === true ? ['--standby'] : []),
    '--config',
    namesOf(configServers),
  ]
}

function common({ id, address }: MachineServer, { dataDir }: ServerSettings): string[] {
  // A host name is advertised as given, because its IP address may change, as that of a container does at each start.
  const place = ['--listen', address, '--advertise', address]
  return ['--id', id, ...place, '--data', join(dataDir, id)]
}

function namesOf(servers: readonly MachineServer[]): string {
  return servers.map(({ id, address }) => `${id}=${address}`).join(',')
}
