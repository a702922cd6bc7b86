// A whole cluster inside a test's process.
export {
  CoppiceError,
  EMBEDDED_ELECTION,
  EMBEDDED_ELECTION_OF_SEVERAL,
  EMBEDDED_PARAMS,
  startEmbedded,
} from '@coppice/embedded'
export type {
  AdvanceOptions,
  Duration,
  EmbeddedCluster,
  EmbeddedConnectOptions,
  EmbeddedDbOptions,
  EmbeddedLogLine,
  EmbeddedOptions,
  EmbeddedServerStatus,
  EmbeddedStatus,
  ServerState,
} from '@coppice/embedded'
