// @coppice/agenda: a backend that keeps Agenda's jobs and notifications in the KV store.
export { CoppiceBackend, type CoppiceBackendOptions } from './backend.js'
export type { CoppiceJobs } from './jobs.js'
export type { CoppiceNotifications } from './notifications.js'
