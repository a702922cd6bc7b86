// Imports the library ws. Bun replaces the module `ws` with its own imitation, which hides the TCP socket. `#ws` in
// package.json therefore directs Bun to the real library under an alias. The order of the imports matters: see
// lend-require.ts.
import { takeRequireBack } from './lend-require.ts'
import { WebSocket, WebSocketServer, type ClientOptions } from '#ws'

takeRequireBack()

export { WebSocket, WebSocketServer, type ClientOptions }
