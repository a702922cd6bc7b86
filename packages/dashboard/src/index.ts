// What a server needs in order to serve the dashboard: its files, and the types of the messages that it expects.
export type { Rights } from '@coppice/protocol/internal/helpers'
export { readAsset, readStartPage, type Asset } from './assets.ts'
export type { KeyAction, KeyAnswers } from './browser/api/keys-api.ts'
export type { ClusterLook, ClusterUpdate } from './browser/api/cluster-api.ts'
export type { Listing, SessionEntry, WaiterEntry } from './browser/api/locks-api.ts'
export type { BatchOutcome, JobEntry, QueueAction, QueueEntry, WholeJob } from './browser/api/queues-api.ts'
