// Backup files and their schedule, for the coppice command. This entry is not a public API.
export * from './backup-file.js'
export * from './own-backups.js'
export * from './schedule.js'
