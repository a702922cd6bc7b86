// Coppice store for express-rate-limit: hits that are counted exactly once, for all processes together.
export { CoppiceStore } from '../../adapters/express-rate-limit/src/index.ts'
export type { CoppiceStoreOptions } from '../../adapters/express-rate-limit/src/index.ts'
