// The portable part of vKV: the state machine, its operations as bytes, and the clients over any
// clerk. Runs in the simulator unchanged.
export { KvMachine } from './core/kv-machine.js'
export type { Mergeable } from './core/native/merges/registry.js'
export type { Guard } from './core/wire/operation-parts.js'
export {
  encodeCondPut,
  encodeDelete,
  encodePut,
  type Lifetime,
  type WriteConditions,
} from './core/wire/operations/operations.js'
export { encodeOnce, type Once } from './core/wire/operations/idempotency.js'
export { encodeCount, encodeGet, encodeGetMany, encodeRange, TABLE_KEYS } from './core/wire/queries/queries.js'
export {
  decodeCountReply,
  decodeGetReply,
  decodeManyReply,
  decodeRangeReply,
  decodeWriteReply,
  type Found,
  type WriteReply,
} from './core/wire/replies/replies.js'
export { CHANGE_DELETE, CHANGE_EXPIRE, CHANGE_PUT, STREAM_KEYS } from './core/wire/changes.js'
export type { AbortHandle, KvPorts } from './client/ports.js'
export type { Duration } from '@coppice/protocol'
export type { Codec } from './client/values/codecs.js'
export type { HoldState, SuspendOptions } from './client/calls/hold.js'
export type { Options } from './client/calls/budget.js'
export { InvalidValueError, type InvalidValueOptions, type ValuePath } from './client/values/invalid-value.js'
export { Kv, textKv } from './client/kv/kv.js'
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
} from './client/kv/kv-types.js'
export type { DeletedRange } from './client/kv/writes/delete-range.js'
export { DELETE, type Change } from './client/values/change.js'
export type { Transaction } from './client/kv/transactions/transact.js'
export type { Expiring } from './client/kv/writes/expire.js'
export type { Counted } from './client/kv/writes/increment.js'
export type { DeletedMany, WrittenMany } from './client/kv/writes/write-many.js'
export type { KeyChange, KeyVersion, PastEntry } from './client/kv/reads/past.js'
export type { Page, Range } from './client/kv/reads/range.js'
export type { Watch, WatchEvent, WatchOptions } from './client/kv/watch.js'
export type { Condition, Txn, TxnPart, TxnResult } from './client/kv/transactions/txn.js'
export type { Appended, Branch, TxnStep, Written } from './client/kv/transactions/txn-steps.js'
export type { Schema, StandardSchema, WithOptionalDefaults } from './client/values/schema.js'
export type { Mirror, MirrorChange, MirrorOptions } from './client/recipes/mirror.js'
export type { RegisterOptions, Registration } from './client/recipes/registration.js'
export type { PermitOptions, Semaphore, SemaphoreOptions } from './client/recipes/semaphore.js'
export type { HeldLock, LockOptions } from './client/locks/lock.js'
export type { ListLocksOptions } from './client/locks/list-locks.js'
export type { LockInfo, SemaphoreInfo } from './client/locks/lock-info.js'
export type { ReleaseOptions } from './client/locks/take-over.js'
export type { Session } from './client/sessions/session.js'
export type { Job, JobHandler } from './client/queues/attempt.js'
export type { JobChange, JobOptions, QueuePart } from './client/queues/job-steps.js'
export type {
  JobCounts,
  JobInfo,
  JobInput,
  ListQueuesOptions,
  Queue,
  QueueInfo,
  QueueOptions,
} from './client/queues/queue.js'
export type { Worker, WorkOptions } from './client/queues/worker.js'
export type { Quota, Quotas } from './client/quotas.js'
export type { SessionInfo, SessionOptions } from './client/sessions/sessions.js'
export type { CampaignOptions, ElectOptions, Leadership } from './client/locks/election.js'
export type { Leader } from './client/locks/observe-leader.js'
export type { HeldLocks, LocksOptions } from './client/locks/several-locks.js'
export type { Cache, CacheOptions } from './client/cache/cache.js'
export type { Bank, BankOptions } from './client/bank/bank.js'
export type { Audit, CrashPoint, TransferResult } from './client/bank/bank-records.js'
export { Db, type ClosableClerk } from './client/db.js'
