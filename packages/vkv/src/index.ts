// @coppice/vkv: the client of the key-value store for Node. It loads no server code and no lmdb. The `reference`
// directive below declares `Symbol.asyncDispose` for users whose own TypeScript settings do not include it.
/// <reference lib="esnext.disposable" preserve="true" />
import { checkConnectOptions, connectClerk, openClerk, type ClusterUrl, type ConnectOptions } from '@coppice/clerk'
import { holdProcess, newAsyncContext, nodeText, processName, type Dial } from '@coppice/runtime'
import type { Kv } from './client/kv/kv.ts'
import type { HeldLock, LockOptions } from './client/locks/lock.ts'
import { Db as PortableDb, type ClosableClerk } from './client/db.ts'
import type { CampaignOptions, ElectOptions, Leadership } from './client/locks/election.ts'
import type { HeldLocks, LocksOptions } from './client/locks/several-locks.ts'
import type { KvPorts } from './client/ports.ts'
import type { Session as PortableSession } from './client/sessions/session.ts'
import type { SessionOptions } from './client/sessions/sessions.ts'
import type { Job as PortableJob } from './client/queues/job.ts'
import type { JobInput, Queue as PortableQueue, QueueOptions } from './client/queues/queue.ts'
import type { Semaphore, SemaphoreOptions } from './client/recipes/semaphore.ts'
import { deadlineAbortController } from './shell/deadline-signal.ts'

export {
  CompactedError,
  CoppiceError,
  isPermanent,
  type CallEvent,
  type ErrorCode,
  type Outcome,
} from '@coppice/protocol'
export type { ClientSummary, ClusterUrl, ConnectionState, ConnectOptions, Resolution, TimeRange } from '@coppice/clerk'
export type { Audit, CrashPoint, TransferResult } from './client/bank/bank-records.ts'
export type { Bank, BankOptions } from './client/bank/bank.ts'
export type { HoldState, SuspendOptions } from './client/calls/hold.ts'
export type { Options } from './client/calls/budget.ts'
export type { Cache, CacheOptions } from './client/cache/cache.ts'
export type { Codec } from './client/values/codecs.ts'
export type { Duration } from '@coppice/protocol'
export type { CampaignOptions, ElectOptions } from './client/locks/election.ts'
export type { Leader } from './client/locks/observe-leader.ts'
export type { HeldLocks, LocksOptions } from './client/locks/several-locks.ts'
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
  KeySize,
  Kv,
  KvEntry,
  LifetimeOptions,
  OnceOptions,
  OrderOptions,
  PlainOptions,
  PutEntry,
  PutOptions,
  RangeOptions,
  ReadOptions,
  SpanOptions,
  TypedOptions,
  WriteOptions,
  WrittenEntry,
} from './client/kv/kv.ts'
export type { FailedJob, JobHandler } from './client/queues/job.ts'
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
  QueueInfo,
  QueueOptions,
} from './client/queues/queue.ts'
export type { Worker, WorkOptions } from './client/queues/worker.ts'
export type { Quota, Quotas } from './client/quotas.ts'
export type { SessionInfo, SessionOptions } from './client/sessions/sessions.ts'
export { InvalidValueError, type InvalidValueOptions, type ValuePath } from './client/values/invalid-value.ts'
export type { DeletedRange } from './client/kv/writes/delete-range.ts'
export { DELETE, type Change } from './client/values/change.ts'
export type { Transaction } from './client/kv/transactions/transact.ts'
export type { Expiring } from './client/kv/writes/expire.ts'
export type { Counted } from './client/kv/writes/increment.ts'
export type { DeletedMany, WrittenMany } from './client/kv/writes/write-many.ts'
export type { KeyChange, KeyVersion, PastEntry } from './client/kv/reads/past.ts'
export type { Page, Range } from './client/kv/reads/range.ts'
export type { Watch, WatchEvent, WatchOptions } from './client/kv/watch.ts'
export type { Condition, Txn, TxnResult } from './client/kv/transactions/txn.ts'
export type { Appended, Branch, TxnStep, Written } from './client/kv/transactions/txn-steps.ts'
export type { Schema, StandardSchema, WithOptionalDefaults } from './client/values/schema.ts'
export type { Mirror, MirrorChange, MirrorOptions } from './client/recipes/mirror.ts'
export type { RegisterOptions, Registration } from './client/recipes/registration.ts'
export type { PermitOptions, Semaphore, SemaphoreOptions } from './client/recipes/semaphore.ts'
export type { LockOptions } from './client/locks/lock.ts'
export type { ListLocksOptions } from './client/locks/list-locks.ts'
export type { LockInfo, SemaphoreInfo } from './client/locks/lock-info.ts'
export type { ReleaseOptions } from './client/locks/take-over.ts'
// The signatures of this entry point also name these types, so the declaration files of a user's package may.
export type { ClosableClerk, HeldLock, Leadership, PortableDb, PortableJob, PortableQueue, PortableSession }
export type { KeyLike } from './client/kv/kv-types.ts'
export type { TxnPart } from './client/kv/transactions/txn.ts'
export type { Taken } from './client/locks/held-lock.ts'
export type { View } from './client/values/view.ts'
export type { Guard } from './core/wire/operation-parts.ts'

/** Options of `connect`. */
export type DbOptions = ConnectOptions

/** A held lock with the platform's signal; `await using` releases it. */
export interface Lock extends Omit<HeldLock, 'signal' | 'kv'> {
  /**
   * Aborted when the lock is released or lost. If the lock is lost, the signal is aborted before any other client can
   * hold the lock. A suspension aborts the signal too, and a resumed lock has a new one.
   */
  readonly signal: AbortSignal
  /** A view of the store whose writes the server rejects with FENCED once the lock has been lost. */
  readonly kv: Kv
  [Symbol.asyncDispose](): Promise<void>
}

/** The locks of `withLocks`, with the platform's signals. */
export interface Locks extends HeldLocks {
  /** Aborted when any of the locks is lost, before another client can hold it, and when the work has ended. */
  readonly signal: AbortSignal
  readonly locks: readonly (HeldLock & Lock)[]
}

/** A leadership, with Node's AbortSignal. `await using` resigns at the end of the block. */
export interface Elected extends Omit<Leadership, 'signal' | 'kv'> {
  /**
   * Aborted when the leadership ends or is lost. If the leadership is lost, the signal is aborted before any other
   * client can become the leader. A suspension aborts the signal too, and a resumed leadership has a new one.
   */
  readonly signal: AbortSignal
  /** A view of the store whose writes the server rejects with FENCED once another client is the leader. */
  readonly kv: Kv
  [Symbol.asyncDispose](): Promise<void>
}

/** A session, with Node's AbortSignal. `await using` closes it at the end of the block. */
export interface Session extends Omit<PortableSession, 'signal'> {
  /**
   * Aborted when the session is closed or lost. If the session is lost, the signal is aborted before any other client
   * can see that the session's keys are gone. A suspension aborts the signal too, and a resumed session has a new one.
   */
  readonly signal: AbortSignal
  [Symbol.asyncDispose](): Promise<void>
}

/** A job that a worker runs, with the platform's signal. */
export interface Job<T = unknown> extends PortableJob<T, AbortSignal> {}

/** A queue of jobs, whose handlers get the platform's signal. */
export interface Queue<T = unknown, W = never> extends PortableQueue<T, W, AbortSignal> {}

/**
 * A connected client of the store. The client keeps the process alive until `close()`, even while it is disconnected.
 */
export class Db extends PortableDb {
  /**
   * Opens another client with the same address and options. A workspace of mergeable values uses this to reconnect
   * after the cluster was restored from a backup.
   * @internal
   */
  reconnect: (() => Promise<Db>) | undefined = undefined

  // The overrides change only the types: on this platform, every signal is an AbortSignal.
  override session(options?: SessionOptions): Promise<PortableSession & Session> {
    return super.session(options) as Promise<PortableSession & Session>
  }

  override lock(name: string | Uint8Array, options?: LockOptions): Promise<HeldLock & Lock> {
    return super.lock(name, options) as Promise<HeldLock & Lock>
  }

  override semaphore(name: string, options: SemaphoreOptions): Semaphore<HeldLock & Lock> {
    return super.semaphore(name, options) as Semaphore<HeldLock & Lock>
  }

  override queue<T = unknown, Input = unknown>(
    name: string,
    options?: QueueOptions<T, Input>,
  ): Queue<T, JobInput<T, Input>> {
    return super.queue(name, options) as never
  }

  override withLock<T>(name: string | Uint8Array, work: (lock: Lock & HeldLock) => Promise<T> | T): Promise<T>
  override withLock<T>(
    name: string | Uint8Array,
    options: LockOptions,
    work: (lock: Lock & HeldLock) => Promise<T> | T,
  ): Promise<T>
  override withLock<T>(
    name: string | Uint8Array,
    second: LockOptions | ((lock: Lock & HeldLock) => Promise<T> | T),
    third?: (lock: Lock & HeldLock) => Promise<T> | T,
  ): Promise<T> {
    return super.withLock(name, second as LockOptions, third as (lock: HeldLock) => Promise<T> | T)
  }

  override withLocks<T>(names: readonly (string | Uint8Array)[], work: (held: Locks) => Promise<T> | T): Promise<T>
  override withLocks<T>(
    names: readonly (string | Uint8Array)[],
    options: LocksOptions,
    work: (held: Locks) => Promise<T> | T,
  ): Promise<T>
  override withLocks<T>(
    names: readonly (string | Uint8Array)[],
    second: LocksOptions | ((held: Locks) => Promise<T> | T),
    third?: (held: Locks) => Promise<T> | T,
  ): Promise<T> {
    return super.withLocks(names, second as LocksOptions, third as (held: HeldLocks) => Promise<T> | T)
  }

  override campaign(
    name: string | Uint8Array,
    options?: CampaignOptions,
  ): AsyncGenerator<Leadership & Elected, void, undefined> {
    return super.campaign(name, options) as AsyncGenerator<Leadership & Elected, void, undefined>
  }

  override elect(name: string | Uint8Array, options?: ElectOptions): Promise<Leadership & Elected> {
    return super.elect(name, options) as Promise<Leadership & Elected>
  }
}

/**
 * Connects to a cluster. The URL `coppice://host:port,host:port[/group][?ca=sha256:…]` names some of its config
 * servers; without `url`, COPPICE_URL and COPPICE_TOKEN are read from the environment. Resolves once the cluster's
 * configuration is known, and fails like any call (UNAVAILABLE, TIMEOUT, UNAUTHORIZED, WRONG_CLUSTER, PROTOCOL_VERSION,
 * INVALID_ARGUMENT). `dial` opens the connections to servers; the default is TCP, or TLS if the URL names a CA.
 */
export async function connect(url?: ClusterUrl, options: DbOptions = {}, dial?: Dial): Promise<Db> {
  const clerk: ClosableClerk = await connectClerk(url, options, dial)
  return dbOf(clerk, url, options, dial)
}

/**
 * Like `connect`, but returns at once and connects in the background; early calls wait for the connection. Use it where
 * you cannot await, such as in a constructor. It throws INVALID_ARGUMENT synchronously.
 */
export function open(url?: ClusterUrl, options: DbOptions = {}, dial?: Dial): Db {
  return dbOf(openClerk(url, options, dial), url, options, dial)
}

function dbOf(clerk: ClosableClerk, url: ClusterUrl | undefined, options: DbOptions, dial: Dial | undefined): Db {
  const db = new Db(clerk, { ...NODE_PORTS, suspend: options.suspend })
  return Object.assign(db, { reconnect: () => connect(url, options, dial) })
}

/**
 * Tells a library which store to keep its data in. It is either an open `Db`, which the caller continues to own, or the
 * URL of a cluster (by default from the environment).
 */
export type DbSource = Db | ClusterUrl

/**
 * Returns `source` if it is a `Db`, and otherwise opens a `Db` for the URL. The returned `close` drains the `Db`, so
 * that pending calls end first, but only if this function has opened it.
 */
export function openOrUse(
  source?: DbSource,
  options?: DbOptions,
): { readonly db: Db; readonly close: () => Promise<void>; [Symbol.asyncDispose](): Promise<void> } {
  // Check for a property instead of using `instanceof`, because an application may have two copies of this package,
  // each with its own `Db` class.
  if (typeof source === 'object' && 'kv' in source) {
    // Validate the options even though no connection is opened. Adapters pass on every option that they do not know, so
    // this check catches a misspelt adapter option such as `prefix`.
    checkConnectOptions(options ?? {})
    const close = () => Promise.resolve()
    return { db: source, close, [Symbol.asyncDispose]: close }
  }
  const db = open(source, options)
  const close = () => db.drain()
  return { db, close, [Symbol.asyncDispose]: close }
}

const NODE_PORTS: KvPorts = {
  text: nodeText,
  newAbort: deadlineAbortController,
  newContext: newAsyncContext,
  hold: holdProcess,
  processName,
}
