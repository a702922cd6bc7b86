// @coppice/embedded: a whole cluster inside a test's process. The reference directive below declares
// `Symbol.asyncDispose` for users whose TypeScript settings do not include it.
/// <reference lib="esnext.disposable" preserve="true" />
export { CoppiceError, type Duration } from '@coppice/protocol'
export type { AdvanceOptions } from './shell/advance.ts'
export type { EmbeddedCluster, EmbeddedConnectOptions, EmbeddedDbOptions } from './shell/cluster.ts'
export {
  EMBEDDED_ELECTION,
  EMBEDDED_ELECTION_OF_SEVERAL,
  EMBEDDED_PARAMS,
  type EmbeddedLogLine,
  type EmbeddedOptions,
} from './shell/options.ts'
export type { ServerState } from './shell/server.ts'
export { startEmbedded } from './shell/start.ts'
export type { EmbeddedServerStatus, EmbeddedStatus } from './shell/status.ts'
