// Coppice store for Verrou and AdonisJS's locks.
export { coppiceStore, CoppiceStore } from '../../adapters/verrou/src/index.ts'
export type { CoppiceStoreOptions } from '../../adapters/verrou/src/index.ts'
