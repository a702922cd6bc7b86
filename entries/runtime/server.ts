// The additional entry for server processes: the WebSocket server, the driver of a core, the store, the lock, logs and
// signals.
export { createLogger, lockDataDir, onShutdownSignals, secureTransport, StartupError } from '@coppice/runtime/server'
export type {
  DataDirLock,
  ListenOptions,
  LogFields,
  Logger,
  LoggerOptions,
  LogLevel,
  OpenFile,
  RunningServer,
  ServerStopped,
  ShutdownOptions,
  ShutdownSignal,
  StartupProblem,
  TlsVersion,
} from '@coppice/runtime/server'
