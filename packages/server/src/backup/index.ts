// Backup files, their storage and their schedule, for the coppice command. This entry is not a public API.
export * from './storage/backup-file.js'
export * from './storage/catalog.js'
export * from './storage/encryption.js'
export * from './restore/old-cluster.js'
export * from './schedule/own-backups.js'
export * from './storage/parts.js'
export * from './schedule/schedule.js'
export * from './read/missing-keys.js'
