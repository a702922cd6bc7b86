// @coppice/agenda: a backend that keeps Agenda's jobs and notifications in the KV store.
export { CoppiceBackend, type CoppiceBackendOptions } from './backend.ts'
export type { CoppiceJobs } from './jobs.ts'
export type { CoppiceNotifications } from './notifications.ts'
