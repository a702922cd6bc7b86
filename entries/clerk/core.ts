// The portable part of the clerk, whose I/O dependencies are injected. The simulator runs this code, and other packages
// build on it.
export { AdminClient, Clerk } from '@coppice/clerk/core'
export type {
  AdminCallOptions,
  AdminOptions,
  CallOptions,
  ClerkLike,
  ClerkOptions,
  ClientSummary,
  ConnectionState,
  Duration,
  GroupView,
  NewToken,
  ReadAnswer,
  ReadOptions,
  ReplicaHash,
  RequestName,
  Resolution,
  SubmitOptions,
  TimeRange,
  Tokens,
  TokenSecret,
  TokenUse,
  WatchFilter,
  WatchHandle,
  WatchHandler,
} from '@coppice/clerk/core'
