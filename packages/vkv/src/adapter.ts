// @coppice/vkv/adapter: building blocks for adapters that let another library keep its data in the KV store. Such
// libraries pass on keys, times and batches that their users did not choose with Coppice's limits in mind.
export { AdapterStore, type AdapterChange, type AdapterEntry } from './shell/adapter/adapter-store.js'
export { isHashedKey, storedKey } from './shell/adapter/stored-key.js'
export { requireLibrary } from './shell/adapter/require-library.js'
export { hasExpired, storedTtl } from './shell/adapter/stored-ttl.js'
