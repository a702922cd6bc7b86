// The supervisor of the servers on one host, for the coppice command. This entry is not a public API.
export * from './admin.ts'
export * from './cluster-file.ts'
export * from './directory.ts'
export * from './machine-file.ts'
export * from './run-host.ts'
export * from './server-arguments.ts'
export * from './servers.ts'
export * from '../backup/restore/unfinished-restore.ts'
