// The config server and the replica as `coppice server` runs them, for programs that start servers themselves.
export type { BackupOptions } from './backup/schedule/own-backups.ts'
export { serveConfig, type ServeConfigOptions } from './start/config-server.ts'
export type { ConfigServerAddress, NamedServer } from './start/find-config-servers.ts'
export type { ServerOptions } from './start/options.ts'
export { serveReplica, type ServeReplicaOptions } from './start/replica.ts'
