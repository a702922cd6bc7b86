// The config server and the replica as `coppice server` runs them, for programs that start servers themselves.
export type { BackupOptions } from './backup/schedule/own-backups.js'
export { serveConfig, type ServeConfigOptions } from './start/config-server.js'
export type { ConfigServerAddress, NamedServer } from './start/find-config-servers.js'
export type { ServerOptions } from './start/options.js'
export { serveReplica, type ServeReplicaOptions } from './start/replica.js'
