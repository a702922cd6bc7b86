// Coppice store for express-session.
export { CoppiceStore } from '../../adapters/express-session/src/index.ts'
export type { CoppiceStoreOptions } from '../../adapters/express-session/src/index.ts'
