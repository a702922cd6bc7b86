// Internals of the store for this repository's own programs: the command, the simulator and the tests. They may change
// at any time.
export { decodeSession } from './core/store/lifetimes/session-table.ts'
export { decodeLock } from './core/store/locks/lock-record.ts'
export { MAX_PARSED_BYTES } from './core/native/json/json-comparer.ts'
export { usageUnder, type Usage } from './client/kv/reads/usage.ts'
export { GRANT_MS } from './core/store/locks/lock-table.ts'
export {
  OP_ACQUIRE,
  OP_ACQUIRE_PERMIT,
  OP_RENEW,
  OP_COND_PUT,
  OP_PUT,
  ParsedOperation,
  FLAG_PATTERN,
} from './core/wire/operations/operations.ts'
export {
  OP_END_SESSION,
  OP_KEEP_ALIVE,
  OP_OPEN_SESSION,
  OP_OPEN_STICKY_SESSION,
  OP_OPEN_WORKER_SESSION,
  encodeEndSession,
  encodeKeepAlive,
  encodeOpenSession,
} from './core/wire/operations/session-operations.ts'
export { encodeDeleteRange } from './core/wire/operations/delete-range.ts'
export {
  encodePastOfKey,
  encodePastRange,
  QUERY_CHANGED,
  QUERY_GET_AT,
  QUERY_RANGE_AT,
  QUERY_VERSIONS,
  encodeIndexAgo,
} from './core/wire/queries/past-queries.ts'
export { decodePastStatus, readKey, readPage, readState, type PastState } from './core/wire/replies/past-replies.ts'
export { encodeExpire, OP_EXPIRE } from './core/wire/operations/expire.ts'
export { encodeIncrement, OP_INCREMENT } from './core/wire/operations/increment.ts'
export { encodeMerge, OP_MERGE } from './core/wire/operations/merge-operations.ts'
export {
  boundsOf,
  encodeEntries,
  encodeEntry,
  encodeGetMergeable,
  QUERY_GET_MANY,
  TABLE_SESSIONS,
} from './core/wire/queries/queries.ts'
export {
  decodeAcquireReply,
  decodeDone,
  decodeKeepAliveReply,
  decodeOpenReply,
  FULL_IDEMPOTENCY_KEYS,
  FULL_SESSION_KEYS,
} from './core/wire/replies/replies.ts'
export {
  KEEP_DONE,
  KEEP_REVOKED,
  KEEP_UNKNOWN,
  LEASE_GRANTED,
  LEASE_NEVER,
  LEASE_REFUSED,
  LEASE_UNKNOWN,
  decodeCacheOpened,
  decodeKeepReply,
  decodeLeaseReply,
  encodeCacheClose,
  encodeCacheDrop,
  encodeCacheForget,
  encodeCacheKeep,
  encodeCacheLease,
  encodeCacheOpen,
} from './core/wire/operations/cache-operations.ts'
export {
  CHANGE_LOCK_FREE,
  CHANGE_LOCK_GRANTED,
  CHANGE_LOCK_HELD,
  CHANGE_LOCK_LEFT,
  CHANGE_LOCK_QUEUED,
  CHANGE_SESSION_END,
  END_CLOSED,
  END_EXPIRED,
  END_REVOKED,
  STREAM_LOCKS,
  STREAM_SESSIONS,
  decodeLockChange,
  writeLockTopic,
} from './core/wire/changes.ts'
export {
  type Comparison,
  EXISTS,
  FIRST_TXN_PARTS,
  AS_JSON,
  MAX_TXN_BYTES,
  MAX_TXN_PARTS,
  MAX_UNCHANGED_KEYS,
  MISSING,
  RANGE_UNCHANGED,
  OP_TXN,
  OP_TXN_TIMED,
  type Step,
  type TxnOperation,
  VALUE_EQUAL,
  VALUE_NOT_EQUAL,
  VERSION_ABOVE,
  VERSION_BELOW,
  VERSION_EQUAL,
  VERSION_NOT_EQUAL,
  encodeTxn,
} from './core/wire/operations/txn-operations.ts'
export {
  KEPT_TTL,
  STEP_DELETE,
  STEP_GET,
  STEP_PUT,
  STEP_PUT_KEEPING,
  STEP_PUT_LASTING,
} from './core/wire/operations/step-cursor.ts'
export { decodeTxnReply, TXN_DONE, type TxnReply } from './core/wire/replies/txn-reply.ts'
export { encodeAcquire, encodeRelease, encodeRenew } from './core/wire/operations/lock-operations.ts'
export { acquireLock, withLock } from './client/locks/lock.ts'
export { listLocks } from './client/locks/list-locks.ts'
export { safeTtlMs } from './client/calls/safe-time.ts'
export { Bank } from './client/bank/bank.ts'
export { CRASH_POINTS } from './client/bank/bank-records.ts'
export { indexesAgo, purgeHistory } from './client/kv/history-admin.ts'
export { RESERVE_BYTES } from './core/store/reserve.ts'
export { encodeRevokeLeases } from './core/wire/operations/revoke-leases.ts'
export { workDone } from './core/table/work.ts'
export { leaseOfSession } from './core/etcd/lease-text.ts'
export {
  STEP_CANCEL,
  STEP_COMPLETE,
  STEP_ENQUEUE,
  STEP_INCREMENT,
  STEP_RETRY,
} from './core/wire/operations/step-cursor.ts'
export { jobName } from './core/wire/queues/job-names.ts'
export {
  encodeQueueQuery,
  QUERY_DEAD_JOBS,
  QUERY_JOB,
  QUERY_JOBS,
  QUERY_PAYLOAD,
  QUERY_QUEUES,
  QUERY_SUMMARIES,
} from './core/wire/queues/queue-queries.ts'
export {
  decodeClear,
  decodeClearReply,
  decodeLimit,
  encodeClear,
  encodeLimit,
  OP_CLEAR_QUEUE,
  OP_LIMIT_QUEUE,
  type StoredLimit,
} from './core/wire/queues/queue-operations.ts'
export {
  CHANGE_JOB_OFFERED,
  CHANGE_JOB_REPLACED,
  CHANGE_WORKER_ENDED,
  decodeWork,
  decodeWorkReply,
  encodeWork,
  JOB_DONE,
  JOB_FAILED,
  JOB_GIVEN_UP,
  JOB_KEPT,
  JOB_POSTPONED,
  JOB_REFUSED,
  JOB_RELEASED,
  OP_WORK,
  readClaim,
  type Claim,
  type JobReport,
  type RetryPolicy,
  type WorkRequest,
} from './core/wire/queues/work.ts'
export { STREAM_QUEUES } from './core/wire/changes.ts'
export { recordsAt, recordsUnder, ruleOf } from './client/kv/reads/records.ts'
export { MAX_RULE_BYTES, MAX_TYPE_BYTES } from './core/wire/operations/merge-operations.ts'
export type { KeyRecord } from './core/store/key-record.ts'
