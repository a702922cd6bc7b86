// The supervisor of the servers on one host, for the coppice command. This entry is not a public API.
export * from './admin.js'
export * from './cluster-file.js'
export * from './directory.js'
export * from './machine-file.js'
export * from './run-host.js'
export * from './server-arguments.js'
export * from './servers.js'
export * from '../backup/restore/unfinished-restore.js'
