// @coppice/embedded: a whole cluster inside a test's process. The reference directive below declares
// `Symbol.asyncDispose` for users whose TypeScript settings do not include it.
/// <reference lib="esnext.disposable" preserve="true" />
export { CoppiceError, type Duration } from '@coppice/protocol'
export type { AdvanceOptions } from './shell/advance.js'
export type { EmbeddedCluster, EmbeddedConnectOptions, EmbeddedDbOptions } from './shell/cluster.js'
export {
  EMBEDDED_ELECTION,
  EMBEDDED_ELECTION_OF_SEVERAL,
  EMBEDDED_PARAMS,
  type EmbeddedLogLine,
  type EmbeddedOptions,
} from './shell/options.js'
export type { ServerState } from './shell/server.js'
export { startEmbedded } from './shell/start.js'
export type { EmbeddedServerStatus, EmbeddedStatus } from './shell/status.js'
