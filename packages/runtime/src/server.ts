// What server processes need in addition: the WebSocket server, the driver of a core, the store,
// the lock, logs and signals.
export { VERSION } from './version.js'
export { machineTime, msBetween, type MachineTime } from './machine-time.js'
export { uninitialized } from './node-bytes.js'
export { afterSending } from './turn.js'
export { tuneCollector } from './collector.js'
export { acceptedConnections, withPatience } from './open-files.js'
export { freeMemory } from './free-memory.js'
export type { OpenFile } from './disk/directory-watch.js'
export { lockDataDir, type DataDirLock } from './disk/data-dir-lock.js'
export { openLmdb, type Lmdb, type LmdbKey, type LmdbOptions, type LmdbTable } from './disk/lmdb.js'
export { openStoredCluster, type ClusterMark, type StoredCluster } from './disk/stored-cluster.js'
export { createLogger, plainFields, type LogFields, type Logger, type LoggerOptions, type LogLevel } from './logger.js'
export {
  NodeDriver,
  type DrivenCore,
  type DriverWire,
  type NodeDriverOptions,
  type OtherEffect,
} from './node-driver.js'
export { onShutdownSignals, type ShutdownOptions, type ShutdownSignal } from './shutdown.js'
export {
  ServerLife,
  type HostedServer,
  type LivingServer,
  type RunningServer,
  type ServerStopped,
} from './server-life.js'
export { StartupError, type StartupProblem } from './startup-error.js'
export type { GroupOnWire, HostWire, ServerRole, ServerWireOptions, WireHandlers, WireMessages } from './wire-types.js'
export { ServerWire } from './server-wire.js'
export type { PeerLink } from './peer.js'
export { plainTransport, wsTransport, type ListenOptions } from './listener.js'
export type { Asker, OnRequest } from './http-request.js'
export type { Shown } from './caller.js'
export { readSecret, replaceSecret } from './tls/secret-file.js'
export { secureTransport } from './tls/secure-transport.js'
export { reachableAddress } from './reachable.js'
