// @coppice/vkv/adapter: building blocks for adapters that let another library keep its data in the KV store. The keys,
// durations and batches that such a library passes on can exceed Coppice's limits, because the library's users chose
// those values without knowing the limits.
export {
  AdapterStore,
  hasExpired,
  isHashedKey,
  parseStoredJson,
  requireLibrary,
  storedKey,
  storedTtl,
} from '@coppice/vkv/adapter'
export type { AdapterChange, AdapterEntry } from '@coppice/vkv/adapter'
