// A server's certificates and authentication mode, for the coppice command. This entry is not a public API.
export * from './changing-transport.js'
export * from './doorway.js'
export * from './first-certificates.js'
export * from './first-secrets.js'
export * from './messages.js'
export * from './open-doors.js'
export * from './own-cluster.js'
export * from './pending-request.js'
