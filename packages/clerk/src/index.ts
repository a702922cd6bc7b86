// @coppice/clerk: an exactly-once clerk for any replicated state machine, over real sockets.
export * from './core.js'
export { clientDialers, connectAdmin, connectClerk, openClerk } from './shell/connect.js'
export { checkConnectOptions, type ConnectOptions } from './shell/options.js'
export { type ClusterUrl } from './shell/target.js'
