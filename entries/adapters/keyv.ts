// Coppice storage adapter for Keyv and cache-manager.
export { createKeyv, KeyvCoppice } from '../../adapters/keyv/src/index.ts'
export type { CreateKeyvOptions, KeyvCoppiceEntry, KeyvCoppiceOptions } from '../../adapters/keyv/src/index.ts'
