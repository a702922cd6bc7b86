// Coppice driver for unstorage.
export { default } from '../../adapters/unstorage/src/index.ts'
export type { CoppiceDriverOptions } from '../../adapters/unstorage/src/index.ts'
