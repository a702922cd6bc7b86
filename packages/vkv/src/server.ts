// Server side of the key-value store.
export { startVkvReplica, vkvParts, type StartVkvReplicaOptions } from './shell/start-vkv-replica.ts'
