// Lists every operation of the store with all that the state machine must know about it (PROTOCOL 9). To add an
// operation, give it an encoding in wire/, a function that applies it, and a row here.
import { readU53, type Index, type Writer } from '@coppice/protocol'
import type { Allowed, ChangeSink, Job, NotAllowed, OperationNames } from '@coppice/replica'
import { cacheDenial } from './access/cache-denial.ts'
import { etcdDenial } from './access/etcd-denial.ts'
import * as denials from './access/operation-denial.ts'
import { applyEtcd } from './etcd/apply.ts'
import { putDirectly } from './etcd/direct-put.ts'
import { cacheGrowth, renewalGrowth, workerGrowth } from './growth.ts'
import { applyDeleteRange } from './native/apply-delete-range.ts'
import { applyExpire } from './native/apply-expire.ts'
import { applyIncrement } from './native/apply-increment.ts'
import { applyClear, applyLimit, isOfKnownQueue } from './native/apply-queue.ts'
import { applyTxn } from './native/apply-txn.ts'
import { applyWrite } from './native/apply-write.ts'
import { freesWhatItAdds, isSmallCompletion, mayGrow } from './native/job-steps.ts'
import type { Merges } from './native/merges/apply-merge.ts'
import { applySetQuota } from './quota-requests.ts'
import { endSession } from './store/expiry.ts'
import type { KeyStore } from './store/key-store.ts'
import type { Growth } from './store/reserve.ts'
import * as cache from './wire/operations/cache-operations.ts'
import { OP_DELETE_RANGE } from './wire/operations/delete-range.ts'
import { someStep } from './wire/etcd/model.ts'
import * as etcd from './wire/etcd/requests.ts'
import { OP_EXPIRE } from './wire/operations/expire.ts'
import { OP_ONCE } from './wire/operations/idempotency.ts'
import { hasTtl, OP_INCREMENT } from './wire/operations/increment.ts'
import { OP_MERGE } from './wire/operations/merge-operations.ts'
import {
  OP_ACQUIRE,
  OP_COND_PUT,
  OP_DELETE,
  OP_PUT,
  OP_RELEASE,
  OP_RENEW,
  writeHasTtl,
} from './wire/operations/operations.ts'
import { OP_ACQUIRE_PERMIT, type ParsedOperation } from './wire/operations/operations.ts'
import { OP_PURGE_HISTORY } from './wire/operations/purge-history.ts'
import { OP_CLEAR_QUEUE, OP_LIMIT_QUEUE } from './wire/queues/queue-operations.ts'
import { decodeWork, OP_WORK, workReadsTime } from './wire/queues/work.ts'
import { OP_SET_QUOTA } from './wire/quotas.ts'
import { QUERY_NAMES } from './wire/queries/query-names.ts'
import { WRITE_OK } from './wire/replies/replies.ts'
import { eachRevokedKey, OP_REVOKE_LEASES } from './wire/operations/revoke-leases.ts'
import {
  OP_END_SESSION,
  OP_KEEP_ALIVE,
  OP_OPEN_SESSION,
  OP_OPEN_STICKY_SESSION,
  OP_OPEN_WORKER_SESSION,
} from './wire/operations/session-operations.ts'
import { OP_TXN, OP_TXN_TIMED } from './wire/operations/txn-operations.ts'

/** In all methods, `op` is the valid operation that was parsed from `b`. */
export interface Operation {
  /** The name in metrics and messages. */
  readonly name: string
  /**
   * Returns the job that completes the operation, or whether it has taken effect, or nothing if the status in its reply
   * says that. A job must not use `op`, into which other operations are parsed while the job is paused.
   */
  apply(
    op: ParsedOperation,
    index: Index,
    b: Uint8Array,
    store: KeyStore,
    out: Writer,
    changes: ChangeSink,
    merges: Merges,
  ): Job | boolean | void
  /** Returns why a token may not run the operation, or undefined if it may (PROTOCOL 10). */
  denial(op: ParsedOperation, b: Uint8Array, allowed: Allowed): NotAllowed | undefined
  /** Whether it is accepted on nearly full servers, because it only removes something or keeps something alive. */
  allowedWhenFull?(op: ParsedOperation, b: Uint8Array, store: KeyStore): boolean
  /** Estimates the bytes that it adds although a full store admits it. It then needs room in the reserve. */
  growth?(op: ParsedOperation, b: Uint8Array, store: KeyStore): Growth | undefined
  /** Whether the effect or the reply of the operation at `start` depends on the log time. */
  readsTime?(b: Uint8Array, start: number): boolean
  /** True if it only keeps something from expiring. An overloaded primary admits it first (PROTOCOL 5 R9). */
  readonly isRenewal?: true
}

const always = (): boolean => true

const write = { apply: applyWrite, denial: denials.writeDenial, readsTime: writeHasTtl }
const txn: Operation = {
  name: 'txn',
  apply: (op, index, b, store, out, changes) => applyTxn(op.txn, index, b, store, out, changes) ?? false,
  denial: denials.txnDenial,
  allowedWhenFull: ({ txn: parsed }, b, store) =>
    (isSmallCompletion(parsed, b) && freesWhatItAdds(parsed, b, store)) ||
    !(mayGrow(parsed.stepsOf('success'), b) || mayGrow(parsed.stepsOf('failure'), b)),
}
const openSession: Operation = {
  name: 'openSession',
  apply: (op, index, b, store, out) => store.sessions.open(index, store.elapsedMs, op, b, out, store.limitedSessions),
  denial: denials.sessionDenial,
  readsTime: always,
}
const ofCache: Operation = {
  name: 'cache',
  apply: (op, index, b, store, out) => store.caches.apply(index, store.elapsedMs, b, op.keyStart, op.keyEnd, out),
  denial: (op, b, allowed) => cacheDenial(b, op.keyStart, allowed),
  allowedWhenFull: always,
}
const ofEtcd: Operation = {
  name: 'etcdMaintenance',
  apply: (op, index, _b, store, out, changes) => applyEtcd(op.etcd, index, store, out, changes),
  denial: (op, _b, allowed) => etcdDenial(op.etcd, allowed),
  allowedWhenFull: always,
}

const ROWS: Readonly<Record<number, Operation>> = {
  [OP_PUT]: { ...write, name: 'put' },
  [OP_DELETE]: { ...write, name: 'delete', allowedWhenFull: always },
  [OP_COND_PUT]: { ...write, name: 'condPut', allowedWhenFull: (op) => !op.hasNext },
  [OP_TXN]: txn,
  [OP_TXN_TIMED]: { ...txn, readsTime: always },
  [OP_MERGE]: {
    name: 'merge',
    apply: (op, index, b, _store, out, changes, merges) => merges.apply(op.merge, index, b, out, changes),
    denial: denials.mergeDenial,
  },
  [OP_INCREMENT]: { name: 'increment', apply: applyIncrement, denial: denials.incrementDenial, readsTime: hasTtl },
  [OP_EXPIRE]: { name: 'expire', apply: applyExpire, denial: denials.expireDenial, readsTime: always },
  [OP_DELETE_RANGE]: {
    name: 'deleteRange',
    apply: (op, index, b, store, out, changes) => applyDeleteRange(op.deleteRange, index, b, store, out, changes),
    denial: denials.deleteRangeDenial,
    allowedWhenFull: always,
  },
  [OP_PURGE_HISTORY]: {
    name: 'purgeHistory',
    apply(op, index, b, { history }, out) {
      history.purge(index, readU53(b, op.keyStart + 1))
      out.u8(WRITE_OK)
    },
    denial: denials.purgeHistoryDenial,
    allowedWhenFull: always,
  },
  [OP_SET_QUOTA]: { name: 'setQuota', apply: applySetQuota, denial: denials.setQuotaDenial, allowedWhenFull: always },
  [OP_ACQUIRE]: {
    name: 'acquire',
    readsTime: always,
    apply(op, index, b, { locks, sessions, elapsedMs }, out, changes) {
      op.session = sessions.owners.own(op.session)
      locks.at(index, elapsedMs, changes).acquire(op, b, out)
    },
    denial: denials.lockDenial,
  },
  [OP_ACQUIRE_PERMIT]: {
    name: 'permit',
    readsTime: always,
    apply(op, index, b, { locks, sessions, elapsedMs }, out, changes) {
      op.session = sessions.owners.own(op.session)
      locks.at(index, elapsedMs, changes).acquirePermit(op, b, out)
    },
    denial: denials.permitDenial,
  },
  [OP_RENEW]: {
    name: 'renew',
    readsTime: always,
    apply: (op, index, b, { locks, elapsedMs }, out, changes) => locks.at(index, elapsedMs, changes).renew(op, b, out),
    denial: denials.lockDenial,
    allowedWhenFull: always,
    growth: renewalGrowth,
    isRenewal: true,
  },
  [OP_RELEASE]: {
    name: 'release',
    apply(op, index, b, { locks, sessions, elapsedMs }, out, changes) {
      op.session = sessions.owners.own(op.session)
      locks.at(index, elapsedMs, changes).release(op, b, out)
    },
    denial: denials.lockDenial,
    allowedWhenFull: always,
  },
  [OP_OPEN_SESSION]: openSession,
  [OP_OPEN_STICKY_SESSION]: openSession,
  [OP_OPEN_WORKER_SESSION]: { ...openSession, allowedWhenFull: always, growth: workerGrowth },
  [OP_WORK]: {
    name: 'work',
    apply(op, index, b, { jobs, workers, sessions, elapsedMs }, out, changes) {
      const request = decodeWork(b, op.keyStart)
      jobs.at(index, elapsedMs, changes)
      workers.work(request, sessions.serves(request.session), out)
    },
    denial: denials.workDenial,
    allowedWhenFull: always,
    readsTime: workReadsTime,
  },
  [OP_LIMIT_QUEUE]: {
    name: 'limitQueue',
    apply: applyLimit,
    denial: denials.queueDenial,
    allowedWhenFull: isOfKnownQueue,
  },
  [OP_CLEAR_QUEUE]: {
    name: 'clearQueue',
    apply: applyClear,
    denial: denials.queueDenial,
    allowedWhenFull: always,
    readsTime: always,
  },
  [OP_KEEP_ALIVE]: {
    name: 'keepAlive',
    apply: (op, index, b, store, out) => store.sessions.keepAlive(index, store.elapsedMs, op, b, out),
    denial: denials.sessionDenial,
    allowedWhenFull: always,
    readsTime: always,
    isRenewal: true,
  },
  [OP_END_SESSION]: {
    name: 'endSession',
    apply: (op, index, _b, store, out, changes) =>
      replyWhenEnded(endSession(store, index, store.sessions.owners.endable(op.session), op.why, changes), out),
    denial: denials.endSessionDenial,
    allowedWhenFull: always,
  },
  [OP_REVOKE_LEASES]: {
    name: 'cache',
    apply(op, index, b, { caches, elapsedMs }, out, changes) {
      eachRevokedKey(b, op.keyStart, (start, end) => {
        if (caches.revoke(index, elapsedMs, b, start, end, changes) >= 0) caches.mark(index, elapsedMs, b, start, end)
      })
      out.u8(WRITE_OK)
    },
    denial: denials.revokeLeasesDenial,
  },
  // A client computes from these three replies when its cache or a leased key expires.
  [cache.OP_CACHE_OPEN]: { ...ofCache, readsTime: always, growth: cacheGrowth },
  [cache.OP_CACHE_KEEP]: { ...ofCache, readsTime: always, isRenewal: true },
  [cache.OP_CACHE_LEASE]: { ...ofCache, readsTime: always, growth: cacheGrowth },
  [cache.OP_CACHE_FORGET]: ofCache,
  [cache.OP_CACHE_DROP]: ofCache,
  [cache.OP_CACHE_CLOSE]: ofCache,
  [etcd.OP_ETCD_TXN]: {
    ...ofEtcd,
    name: 'etcdTxn',
    apply: ({ etcd: request }, index, b, store, out, changes) =>
      (request.kind === etcd.OP_ETCD_TXN && putDirectly(request.txn, b, index, store, out, changes)) ||
      applyEtcd(request, index, store, out, changes),
    allowedWhenFull: ({ etcd: request }) =>
      request.kind === etcd.OP_ETCD_TXN && !someStep(request.txn, (step) => step.requestPut !== undefined),
  },
  [etcd.OP_ETCD_GRANT]: { ...ofEtcd, name: 'etcdLease', allowedWhenFull: () => false, readsTime: always },
  [etcd.OP_ETCD_REVOKE]: { ...ofEtcd, name: 'etcdLease' },
  [etcd.OP_ETCD_KEEP_ALIVE]: { ...ofEtcd, name: 'etcdLease', readsTime: always, isRenewal: true },
  [etcd.OP_ETCD_COMPACT]: ofEtcd,
  [etcd.OP_ETCD_ENABLE]: ofEtcd,
  [etcd.OP_ETCD_BEGIN_IMPORT]: ofEtcd,
}

/** The operations by their first byte. OP_ONCE has no row, because it only gives another one an idempotency key. */
export const OPERATIONS: readonly (Operation | undefined)[] = Array.from({ length: 256 }, (_, kind) => ROWS[kind])

const operations: OperationNames = {
  ...Object.fromEntries(Object.entries(ROWS).map(([kind, { name }]) => [kind, name])),
  [OP_ONCE]: 'once',
}

/** The names in metrics, indexed by the first byte of the operation or query. */
export const NAMES = { operations, queries: QUERY_NAMES } as const

function* replyWhenEnded(ending: Job<number>, out: Writer): Job {
  const keys = yield* ending
  out.u8(keys < 0 ? 0 : 1)
}

/** Returns why a caller may not submit b[start, end), which is parsed into `op`. */
export function denialOfOperation(
  op: ParsedOperation,
  b: Uint8Array,
  start: number,
  end: number,
  allowed: Allowed,
): NotAllowed | undefined {
  const message = op.parse(b, start, end)
  if (message !== undefined) return { why: 'scope', message }
  const denial = OPERATIONS[op.kind]!.denial(op, b, allowed)
  // The caller can get the stored reply of the operation as which this one is known.
  const isKnownAsOther = op.onceEnd > 0 && op.knownStart < op.innerStart
  return denial ?? (isKnownAsOther ? denialOfOperation(op, b, op.knownStart, op.knownEnd, allowed) : undefined)
}
