// Coppice backend for Agenda, with an index by run time.
export { CoppiceBackend } from '../../adapters/agenda/src/index.ts'
export type { CoppiceBackendOptions, CoppiceJobs, CoppiceNotifications } from '../../adapters/agenda/src/index.ts'
