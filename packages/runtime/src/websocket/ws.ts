// The library ws, which is CommonJS. A packed runtime has it here as one ECMAScript module
// (scripts/ws-as-module.mjs), so that bundlers make modules of programs that use it.
export { WebSocket, WebSocketServer, type ClientOptions } from 'ws'
