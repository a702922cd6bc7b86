// Coppice for NestJS: a module with the store, @CronOnce and @Locked.
export { COPPICE, CoppiceModule, CronOnce, heldLock, InjectCoppice, Locked } from '../../adapters/nestjs/src/index.ts'
export type {
  CoppiceModuleAsyncOptions,
  CoppiceModuleOptions,
  CronOnceOptions,
  LockedOptions,
} from '../../adapters/nestjs/src/index.ts'
