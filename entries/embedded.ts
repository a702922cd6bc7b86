// @coppice/embedded: a whole cluster inside a test's process. The reference directive below declares
// `Symbol.asyncDispose` for users whose TypeScript settings do not include it.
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
