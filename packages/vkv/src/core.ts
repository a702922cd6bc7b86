// The portable part of vKV: the state machine, its operations as bytes, and the clients over any
// clerk. Runs in the simulator unchanged.
export { KvMachine } from './core/kv-machine.ts'
export type { Mergeable } from './core/native/merges/registry.ts'
export type { Guard } from './core/wire/operation-parts.ts'
export {
  encodeCondPut,
  encodeDelete,
  encodePut,
  type Lifetime,
  type WriteConditions,
} from './core/wire/operations/operations.ts'
export { encodeOnce, type Once } from './core/wire/operations/idempotency.ts'
export { encodeCount, encodeGet, encodeGetMany, encodeRange, TABLE_KEYS } from './core/wire/queries/queries.ts'
export {
  decodeCountReply,
  decodeGetReply,
  decodeManyReply,
  decodeRangeReply,
  decodeWriteReply,
  type Found,
  type WriteReply,
} from './core/wire/replies/replies.ts'
export { CHANGE_DELETE, CHANGE_EXPIRE, CHANGE_PUT, STREAM_KEYS } from './core/wire/changes.ts'
export type { AbortHandle, KvPorts } from './client/ports.ts'
export type { Duration } from '@coppice/protocol'
export type { Codec } from './client/values/codecs.ts'
export type { HoldState, SuspendOptions } from './client/calls/hold.ts'
export type { Options } from './client/calls/budget.ts'
export { InvalidValueError, type InvalidValueOptions, type ValuePath } from './client/values/invalid-value.ts'
export { Kv, textKv } from './client/kv/kv.ts'
export type {
  ChangedOptions,
  ChildrenOptions,
  Conditional,
  ConditionalDelete,
  Deleted,
  DeleteOptions,
  GetOptions,
  IfOptions,
  IncrementOptions,
  KeyLike,
  KeySize,
  KvEntry,
  LifetimeOptions,
  OnceOptions,
  PlainOptions,
  PutEntry,
  PutOptions,
  RangeOptions,
  ReadOptions,
  SpanOptions,
  TypedOptions,
  WriteOptions,
  WrittenEntry,
} from './client/kv/kv-types.ts'
export type { DeletedRange } from './client/kv/writes/delete-range.ts'
export { DELETE, type Change } from './client/values/change.ts'
export type { Transaction } from './client/kv/transactions/transact.ts'
export type { Expiring } from './client/kv/writes/expire.ts'
export type { Counted } from './client/kv/writes/increment.ts'
export type { DeletedMany, WrittenMany } from './client/kv/writes/write-many.ts'
export type { KeyChange, KeyVersion, PastEntry } from './client/kv/reads/past.ts'
export type { Page, Range } from './client/kv/reads/range.ts'
export type { Watch, WatchEvent, WatchOptions } from './client/kv/watch.ts'
export type { Condition, Txn, TxnPart, TxnResult } from './client/kv/transactions/txn.ts'
export type { Appended, Branch, TxnStep, Written } from './client/kv/transactions/txn-steps.ts'
export type { Schema, StandardSchema, WithOptionalDefaults } from './client/values/schema.ts'
export type { Mirror, MirrorChange, MirrorOptions } from './client/recipes/mirror.ts'
export type { RegisterOptions, Registration } from './client/recipes/registration.ts'
export type { PermitOptions, Semaphore, SemaphoreOptions } from './client/recipes/semaphore.ts'
export type { HeldLock, LockOptions } from './client/locks/lock.ts'
export type { ListLocksOptions } from './client/locks/list-locks.ts'
export type { LockInfo, SemaphoreInfo } from './client/locks/lock-info.ts'
export type { ReleaseOptions } from './client/locks/take-over.ts'
export type { Session } from './client/sessions/session.ts'
export type { FailedJob, Job, JobHandler } from './client/queues/job.ts'
export type { QueueLimit } from './client/queues/queue-limit.ts'
export type { EnqueueOptions, JobChange, JobOptions, QueuePart } from './client/queues/job-steps.ts'
export type {
  ClearOptions,
  JobCounts,
  JobInfo,
  JobInput,
  JobList,
  ListJobsOptions,
  ListQueuesOptions,
  Queue,
  QueueInfo,
  QueueOptions,
} from './client/queues/queue.ts'
export type { Worker, WorkOptions } from './client/queues/worker.ts'
export type { Quota, Quotas } from './client/quotas.ts'
export type { SessionInfo, SessionOptions } from './client/sessions/sessions.ts'
export type { CampaignOptions, ElectOptions, Leadership } from './client/locks/election.ts'
export type { Leader } from './client/locks/observe-leader.ts'
export type { HeldLocks, LocksOptions } from './client/locks/several-locks.ts'
export type { Cache, CacheOptions } from './client/cache/cache.ts'
export type { Bank, BankOptions } from './client/bank/bank.ts'
export type { Audit, CrashPoint, TransferResult } from './client/bank/bank-records.ts'
export { Db, type ClosableClerk } from './client/db.ts'
