// What a server needs in order to serve the dashboard: its files, and the types of the messages that it expects.
export type { Rights } from '@coppice/protocol/internal/helpers'
export { readAsset, readStartPage, type Asset } from './assets.js'
export type { KeyAction, KeyAnswers } from './browser/api/keys-api.js'
export type { ClusterLook, ClusterUpdate } from './browser/api/cluster-api.js'
export type { Listing } from './browser/api/locks-api.js'
export type { DeadJobEntry, QueueEntry } from './browser/api/queues-api.js'
