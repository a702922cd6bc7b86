// @coppice/nestjs: the KV store as a provider, methods that run under a lock, and cron jobs that run only once.
export { CoppiceModule, type CoppiceModuleAsyncOptions, type CoppiceModuleOptions } from './module.js'
export { CronOnce, type CronOnceOptions } from './cron-once.js'
export { heldLock, Locked, type LockedOptions } from './locked.js'
export { COPPICE, InjectCoppice } from './tokens.js'
