// Restores and recoveries, for the coppice command. This entry loads the servers' code, and is not a public API.
export { foundRegister } from '@coppice/configsvc/server'
export * from './read/backup-keys.js'
export * from './recover/export-stranded.js'
export * from './recover/recover.js'
export * from './recover/recovery-plan.js'
export * from './restore/restore-groups.js'
export * from './recover/stranded-writes.js'
