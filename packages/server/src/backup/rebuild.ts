// Restores and recoveries, for the coppice command. This entry loads the servers' code, and is not a public API.
export { foundRegister } from '@coppice/configsvc/server'
export * from './backup-keys.js'
export * from './export-stranded.js'
export * from './recover.js'
export * from './recovery-plan.js'
export * from './restore-groups.js'
export * from './stranded-writes.js'
