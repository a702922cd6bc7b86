// The portable part of the clerk, whose I/O dependencies are injected. The simulator runs this code, and other packages
// build on it.
export type * from './client/api.js'
export { Clerk } from './client/clerk.js'
export { ToldChanges, type Told } from './client/change-iterator.js'
export { INSPECT, summaryOf, type ClientSummary } from './client/summary.js'
export { drainOf, endOfLateLoop, Loop, WorkCount, type AsyncContext } from './client/drain.js'
export type { CallKind } from './client/api.js'
export { withoutStackTrace } from './client/calls/failures.js'
export { unlessUnreachable } from './client/calls/fail-fast.js'
export { Observable } from './client/observable.js'
export { WriteSlot } from './client/writes/write-slot.js'
export { directOf } from './client/calls/direct.js'
export type { AdminCallOptions } from './client/admin/admin-call.js'
export {
  AdminClient,
  type AdminOptions,
  type AdminPorts,
  type GroupView,
  type ReplicaHash,
} from './client/admin/admin.js'
export type { NewToken, TokenSecret, TokenUse, Tokens } from './client/admin/tokens.js'
export { type ClusterAddress, type Duration, parseAddresses, parseClusterUrl } from '@coppice/protocol'
export { callName, inContext, named, observed } from './client/calls/observed.js'
