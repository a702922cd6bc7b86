// @coppice/vkv/adapter: building blocks for adapters that let another library keep its data in the KV store. The keys,
// durations and batches that such a library passes on can exceed Coppice's limits, because the library's users chose
// those values without knowing the limits.
export { AdapterStore, type AdapterChange, type AdapterEntry } from './shell/adapter/adapter-store.ts'
export { isHashedKey, storedKey } from './shell/adapter/stored-key.ts'
export { requireLibrary } from './shell/adapter/require-library.ts'
export { parseStoredJson } from './shell/adapter/stored-json.ts'
export { hasExpired, storedTtl } from './shell/adapter/stored-ttl.ts'
