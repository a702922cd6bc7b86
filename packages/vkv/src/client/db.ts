// One connection to a key-value group, with all features of the store, over any clerk.
import { within, type Index, type Millis } from '@coppice/protocol'
import {
  drainOf,
  observed,
  INSPECT,
  Loop,
  summaryOf,
  type CallOptions,
  type ClerkLike,
  type ClientSummary,
  type ConnectionState,
  type RequestName,
  type Resolution,
  type TimeRange,
} from '@coppice/clerk/core'
import { Bank, type BankOptions } from './bank/bank.ts'
import { heldResourcesOf, FAREWELL_MS } from './calls/held-resources.ts'
import { Budget, type Options } from './calls/budget.ts'
import { WatchedPromise } from './calls/watched-promise.ts'
import { windDown } from './calls/wind-down.ts'
import { Cache, type CacheOptions } from './cache/cache.ts'
import { campaign, elect, type CampaignOptions, type ElectOptions, type Leadership } from './locks/election.ts'
import { leaderOf, observeLeader, type Leader } from './locks/observe-leader.ts'
import { withLocks, type HeldLocks, type LocksOptions } from './locks/several-locks.ts'
import { checkOptions, KNOWN } from './calls/known-options.ts'
import { textKv, type Kv } from './kv/kv.ts'
import { acquireLock, withLock, type HeldLock, type LockOptions } from './locks/lock.ts'
import { listLocks, type ListLocksOptions } from './locks/list-locks.ts'
import type { LockInfo } from './locks/lock-info.ts'
import { releaseLock, type ReleaseOptions } from './locks/take-over.ts'
import type { KvPorts } from './ports.ts'
import {
  listQueues,
  Queue,
  type JobInput,
  type ListQueuesOptions,
  type QueueInfo,
  type QueueOptions,
} from './queues/queue.ts'
import { Quotas } from './quotas.ts'
import type { Session } from './sessions/session.ts'
import { sessionsOf, type SessionInfo, type SessionOptions, type Sessions } from './sessions/sessions.ts'
import { Semaphore, type SemaphoreOptions } from './recipes/semaphore.ts'
import { checkFunction, invalid, kindOf, nameText } from './values/codecs.ts'

/** A clerk that can be closed. */
export interface ClosableClerk extends ClerkLike {
  close(): Promise<void>
}

/** A client of the store, with its keys, locks, sessions, queues and caches. */
export class Db {
  /**
   * The store with strings for keys and values; `kv.bytes` and `kv.json()` are other views of it.
   */
  readonly kv: Kv
  /** The limits on the space of prefixes. */
  readonly quotas: Quotas
  /** The underlying exactly-once clerk. */
  readonly clerk: ClosableClerk
  /** @internal */
  readonly ports: KvPorts
  readonly #sessions: Sessions
  #draining: Promise<void> | undefined
  /** Ends the wait of the drains that have begun. */
  readonly #drainEnds: (() => void)[] = []

  /** @internal */
  constructor(clerk: ClosableClerk, ports: KvPorts) {
    this.clerk = clerk
    this.ports = ports
    this.kv = textKv(clerk, ports)
    this.quotas = new Quotas(clerk, ports)
    this.#sessions = sessionsOf(clerk, ports)
  }

  /** The state of the connection. Each lock and session has a state of its own. */
  get state(): ConnectionState {
    return this.clerk.state ?? 'connected'
  }

  /** Calls `listener` with each new state of the connection. Returns a function that ends the calls. */
  onState(listener: (state: ConnectionState) => void): () => void {
    checkFunction(listener, 'onState')
    return this.clerk.onState?.(listener) ?? (() => undefined)
  }

  /** Acquires a lock; release it when done. */
  lock(name: string | Uint8Array, options?: LockOptions): Promise<HeldLock> {
    return this.#call('lock', name, () => acquireLock(this.clerk, this.ports, name, options))
  }

  /**
   * Runs `work` while holding a lock, and releases it whatever happens. Fails with LOCK_LOST if the lock was lost before
   * `work` returned.
   */
  withLock<T>(name: string | Uint8Array, work: (lock: HeldLock) => Promise<T> | T): Promise<T>
  withLock<T>(name: string | Uint8Array, options: LockOptions, work: (lock: HeldLock) => Promise<T> | T): Promise<T>
  withLock<T>(
    name: string | Uint8Array,
    second: LockOptions | ((lock: HeldLock) => Promise<T> | T),
    third?: (lock: HeldLock) => Promise<T> | T,
  ): Promise<T> {
    if (typeof second !== 'function') return withLock(this.clerk, this.ports, name, second, third!)
    return third === undefined ? withLock(this.clerk, this.ports, name, {}, second) : refuseLateOptions('withLock')
  }

  /**
   * Runs `work` while holding up to 16 locks, and releases them whatever happens. They are taken in sorted order within
   * one `wait`, so callers cannot deadlock. After an error, none of them is held. Fails with LOCK_LOST if one of them was
   * lost before `work` returned.
   */
  withLocks<T>(names: readonly (string | Uint8Array)[], work: (held: HeldLocks) => Promise<T> | T): Promise<T>
  withLocks<T>(
    names: readonly (string | Uint8Array)[],
    options: LocksOptions,
    work: (held: HeldLocks) => Promise<T> | T,
  ): Promise<T>
  withLocks<T>(
    names: readonly (string | Uint8Array)[],
    second: LocksOptions | ((held: HeldLocks) => Promise<T> | T),
    third?: (held: HeldLocks) => Promise<T> | T,
  ): Promise<T> {
    if (typeof second !== 'function') return withLocks(this.clerk, this.ports, names, second ?? {}, third!)
    return third === undefined ? withLocks(this.clerk, this.ports, names, {}, second) : refuseLateOptions('withLocks')
  }

  /**
   * Takes a lock away from its holder. This method is meant for operators. The store rejects the former holder's writes
   * at once (FENCED). The former holder's process finds out at its next renewal, within a quarter of the ttl. The next
   * holder sees `taken: 'expired'`. Returns whether the lock was held.
   */
  releaseLock(name: string | Uint8Array, options?: ReleaseOptions): Promise<boolean> {
    return this.#call('releaseLock', name, () => releaseLock(this.clerk, this.ports, name, options))
  }

  /** Returns the semaphore with this name, which admits holders up to a total weight of `limit`. */
  semaphore(name: string, options: SemaphoreOptions): Semaphore {
    return new Semaphore(this.clerk, this.ports, name, options)
  }

  /** Returns the queue of jobs with this name, of up to 256 bytes. Tokens and quotas cover it by that name. */
  queue<T = unknown, Input = unknown>(name: string, options?: QueueOptions<T, Input>): Queue<T, JobInput<T, Input>> {
    return new Queue(this.kv, this.ports, name, options)
  }

  /** Lists the queues that have jobs, workers or a limit, in the order of their names. */
  queues(options?: ListQueuesOptions): AsyncGenerator<QueueInfo, void, undefined> {
    return listQueues(this.clerk, this.ports, options)
  }

  /** Joins the leader election with this name, and resolves when this process is the leader. */
  elect(name: string | Uint8Array, options?: ElectOptions): Promise<Leadership> {
    return this.#call('elect', name, () => elect(this.clerk, this.ports, name, options))
  }

  /**
   * Stands for election again and again, through outages of any length. The body of the loop runs once for each
   * leadership, which ends with the body. `db.drain()` aborts the leadership's signal, and ends the loop normally. The
   * option `signal` aborts it too, and ends the loop with ABORTED.
   */
  campaign(name: string | Uint8Array, options?: CampaignOptions): AsyncGenerator<Leadership, void, undefined> {
    return disposable(campaign(this.clerk, (all) => this.elect(name, all), options))
  }

  /** Returns the present leader and its value, or undefined if there is no leader. */
  leader(name: string | Uint8Array, options?: Options): Promise<Leader | undefined> {
    return this.#call('leader', name, () => leaderOf(this.clerk, this.ports, name, options))
  }

  /** Yields the present leader, and then each change of leader. `timeout` applies only to the first result. */
  observe(name: string | Uint8Array, options?: Options): AsyncGenerator<Leader | undefined, void, undefined> {
    const loop = new Loop(this.clerk)
    const leaders = disposable(observeLeader(this.clerk, this.ports, name, loop, options))
    return Object.assign(leaders, { [Symbol.asyncIterator]: () => (loop.begin(), leaders) })
  }

  /**
   * Lists locks in the order of their names. A lock is listed if it is held, if a client is waiting for it, or if its
   * last holder did not release it.
   */
  locks(options?: ListLocksOptions): AsyncGenerator<LockInfo, void, undefined> {
    return listLocks(this.clerk, this.ports, options)
  }

  /**
   * Opens a session and keeps it alive until it is closed. Keys that are bound to it are deleted
   * when it ends.
   */
  session(options?: SessionOptions): Promise<Session> {
    return this.#call('session', '', () => this.#sessions.open(options))
  }

  /** All sessions of the store, in the order in which they were opened. */
  sessions(options?: Options): AsyncGenerator<SessionInfo, void, undefined> {
    checkOptions(options, KNOWN.call, 'sessions')
    return this.#sessions.list(options)
  }

  /** Ends any client's session and deletes its keys. Returns whether the session existed. */
  async revokeSession(id: Index, options?: Options): Promise<boolean> {
    checkOptions(options, KNOWN.call, 'revokeSession')
    return this.#call('revokeSession', '', () => this.#sessions.revoke(id, options))
  }

  /** A client cache that stays linearizable. */
  cached<V = string>(options: CacheOptions<V> = {}): Cache<V> {
    const kv = options.of ?? (this.kv as unknown as Kv<string, V>)
    return new Cache(this.clerk, this.ports, kv, options)
  }

  /**
   * Returns the client of a user-defined state machine (@coppice/machine), if the connection's group hosts one instead
   * of the KV store.
   */
  machine<Calls>(machine: { calls(clerk: ClerkLike): Calls }): Calls {
    return machine.calls(this.clerk)
  }

  /** Accounts and transfers. */
  bank(options?: BankOptions): Bank {
    checkOptions(options, KNOWN.bank, 'bank')
    return new Bank(this.clerk, this.ports, options)
  }

  /** Finds out whether a request with the outcome `unknown` was applied. Takes the error or its requestId. */
  async resolve(request: number | RequestName, options?: Options): Promise<Resolution> {
    checkOptions(options, KNOWN.call, 'resolve')
    const call: CallOptions = new Budget(this.clerk, this.ports, options).next('resolve')
    return this.#call('resolve', '', () => this.clerk.resolve(request, call))
  }

  /**
   * Returns an interval that contains the true time, from `earliest` to `latest` (ms since 1970), by the clocks of the
   * store's servers. `earliest` never decreases, across all clients. `latest` is Infinity unless a server was
   * configured with its clock error.
   */
  async time(options?: Options): Promise<TimeRange> {
    checkOptions(options, KNOWN.call, 'time')
    const call: CallOptions = new Budget(this.clerk, this.ports, options).next('time')
    return this.#call('time', '', async () => this.clerk.time?.(call) ?? { earliest: 0, latest: Infinity })
  }

  /**
   * Releases all resources and closes the connection. The signals of the connection's locks, leaderships and sessions
   * are aborted at once. The store is then notified, so that other clients need not wait for a ttl. Closing takes at
   * most a second. Afterwards all calls fail with CLOSED, including those that wait for a lock. `timeout` and `signal`
   * can end the wait for the store early, but `close` still resolves.
   */
  async close(options?: Options): Promise<void> {
    checkOptions(options, KNOWN.call, 'close')
    const budget = new Budget(this.clerk, this.ports, options)
    const released = within(this.clerk.clock, FAREWELL_MS, heldResourcesOf(this.clerk).giveAllBack())
    // Resources that could not be released expire in the store.
    await budget.within(released, 'close').catch(() => undefined)
    await this.clerk.close()
    for (const end of this.#drainEnds.splice(0)) end()
  }

  /**
   * Closes the connection gracefully, for example on SIGTERM.
   *
   * 1. `state` becomes `draining`. Watches, observers and campaigns end normally, also those that start later.
   *    Registrations are deleted, and the signals of leaderships are aborted. `elect` and `register` fail with CLOSED.
   * 2. The running work of `withLock`, `withLocks`, `withPermit` and `waitUntil`, loop bodies, handlers, and waits for a
   *    lock other than `wait: Infinity` finish. They can make every call, but must not await the drain.
   * 3. Other locks and permits get a second to be released, pending calls end, and the connection is closed.
   *
   * There is no timeout by default. `timeout`, `signal` and `close()` cut the wait short, but `drain` still resolves.
   */
  async drain(options: Options = {}): Promise<void> {
    checkOptions(options, KNOWN.call, 'drain')
    const { signal, timeout = Infinity } = options
    const budget = new Budget(this.clerk, this.ports, { signal, timeout, failFast: false })
    const close = (): Promise<void> => this.close()
    const closed = new Promise<void>((resolve) => this.#drainEnds.push(resolve))
    await (this.#draining = budget
      .within(Promise.race([windDown(this.clerk, this.ports), closed]), 'drain')
      .then(close, close))
  }

  /**
   * Makes a drain wait for `work`, such as an HTTP request or the end of a server, whether or not the drain has begun.
   * Returns a promise that settles like `work`. If nothing awaits that promise, an error is logged as a warning.
   */
  waitUntil<T>(work: PromiseLike<T>): Promise<T> {
    if (typeof work?.then !== 'function')
      return Promise.reject(invalid(`waitUntil: expected a promise, not ${kindOf(work)}`))
    const leave = drainOf(this.clerk).work.enter()
    const result = new WatchedPromise<T>((resolve, reject) => {
      Promise.resolve(work).then(
        (value) => {
          leave()
          resolve(value)
        },
        (error: unknown) => {
          leave()
          result.silence()
          reject(error)
          const reason = error instanceof Error ? error.message : typeof error === 'string' ? error : kindOf(error)
          // The program may have handled the error of `work` itself, which cannot be seen.
          this.clerk.clock.endOfTurn(() => {
            if (!result.isAwaited) this.clerk.diagnostics?.warn(`waitUntil: the work has failed: ${reason}`)
          })
        },
      )
    })
    return result
  }

  /** @internal Closes the workers of all queues, and leaves the connection as it is. */
  async closeWorkers(): Promise<void> {
    await Promise.all([...heldResourcesOf(this.clerk).workers].map((worker) => worker.close()))
  }

  /** Closes the connection, or waits for a drain that has begun. */
  async [Symbol.asyncDispose](): Promise<void> {
    await (this.#draining ?? this.close())
  }

  /** @internal For how long each of the connection's locks and sessions is certainly held. */
  get heldMs(): Millis[] {
    return [...heldResourcesOf(this.clerk).holds].map(({ leftMs }) => leftMs).filter((ms) => ms > 0)
  }

  /** The short form for logs, without keys, values or tokens. */
  toJSON(): ClientSummary {
    return summaryOf(this.clerk)
  }

  /** @internal */
  [INSPECT](): string {
    return `Db ${JSON.stringify(this)}`
  }

  #call<T>(operation: string, name: unknown, run: () => Promise<T>): Promise<T> {
    return observed(this.clerk, operation, () => nameText(name, this.ports.text), run)
  }
}

/** Not every browser makes generators disposable. */
function disposable<T>(generator: AsyncGenerator<T, void, undefined>): AsyncGenerator<T, void, undefined> {
  return Object.assign(generator, { [Symbol.asyncDispose]: async () => void (await generator.return()) })
}

/** `withPermit` takes its options last, so a program may pass them that way here too. */
function refuseLateOptions(what: string): Promise<never> {
  return Promise.reject(invalid(`${what}: the options must come before the function`))
}
