// The portable part of the clerk, whose I/O dependencies are injected. The simulator runs this code, and other packages
// build on it.
export type * from './client/api.ts'
export { Clerk } from './client/clerk.ts'
export { ToldChanges, type Told } from './client/change-iterator.ts'
export { INSPECT, summaryOf, type ClientSummary } from './client/summary.ts'
export { drainOf, endOfLateLoop, Loop, WorkCount, type AsyncContext } from './client/drain.ts'
export type { CallKind } from './client/api.ts'
export { withoutStackTrace } from './client/calls/failures.ts'
export { unlessUnreachable } from './client/calls/fail-fast.ts'
export { Observable } from './client/observable.ts'
export { WriteSlot } from './client/writes/write-slot.ts'
export { directOf } from './client/calls/direct.ts'
export type { AdminCallOptions } from './client/admin/admin-call.ts'
export {
  AdminClient,
  type AdminOptions,
  type AdminPorts,
  type GroupView,
  type ReplicaHash,
} from './client/admin/admin.ts'
export type { NewToken, TokenSecret, TokenUse, Tokens } from './client/admin/tokens.ts'
export { type ClusterAddress, type Duration, parseAddresses, parseClusterUrl } from '@coppice/protocol'
export { callName, inContext, named, observed } from './client/calls/observed.ts'
