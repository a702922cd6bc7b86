// The config server and the replica as `coppice server` runs them, for programs that start servers themselves.
export { serveConfig, serveReplica } from '@coppice/server'
export type {
  BackupOptions,
  ConfigServerAddress,
  NamedServer,
  ServeConfigOptions,
  ServeReplicaOptions,
  ServerOptions,
} from '@coppice/server'
