// @coppice/clerk: an exactly-once clerk for any replicated state machine, over real sockets.
export * from './core.ts'
export { clientDialers, connectAdmin, connectClerk, openClerk } from './shell/connect.ts'
export { checkConnectOptions, type ConnectOptions } from './shell/options.ts'
export { type ClusterUrl } from './shell/target.ts'
