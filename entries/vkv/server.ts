// Server side of the key-value store.
export { startVkvReplica, vkvParts } from '@coppice/vkv/server'
export type { StartVkvReplicaOptions } from '@coppice/vkv/server'
