// The library ws. Bun replaces the name `ws` with an imitation that hides the TCP socket, so `#ws` in package.json
// leads Bun to the same library under an alias. The order of the imports matters: see lend-require.ts.
import { takeRequireBack } from './lend-require.js'
import { WebSocket, WebSocketServer, type ClientOptions } from '#ws'

takeRequireBack()

export { WebSocket, WebSocketServer, type ClientOptions }
