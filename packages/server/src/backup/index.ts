// Backup files, their storage and their schedule, for the coppice command. This entry is not a public API.
export * from './backup-file.js'
export * from './catalog.js'
export * from './encryption.js'
export * from './old-cluster.js'
export * from './own-backups.js'
export * from './parts.js'
export * from './schedule.js'
export * from './missing-keys.js'
