// @coppice/nestjs: the KV store as a provider, methods that run under a lock, and cron jobs that run only once.
export { CoppiceModule, type CoppiceModuleAsyncOptions, type CoppiceModuleOptions } from './module.ts'
export { CronOnce, type CronOnceOptions } from './cron-once.ts'
export { heldLock, Locked, type LockedOptions } from './locked.ts'
export { COPPICE, InjectCoppice } from './tokens.ts'
