// One connection to a key-value group with everything on it, over any clerk.
import type { Index } from '@coppice/protocol'
import type { CallOptions, ClerkLike, RequestName, Resolution, TimeRange } from '@coppice/clerk/core'
import { Bank, type BankOptions } from './bank/bank.js'
import { belongingsOf, FAREWELL_MS } from './calls/held-resources.js'
import { Budget, type Options } from './calls/budget.js'
import { Cache, type CacheOptions } from './cache/cache.js'
import { elect, leaderOf, observeLeader, type ElectOptions, type Leader, type Leadership } from './locks/election.js'
import { checkOptions, KNOWN } from './calls/known-options.js'
import { textKv, type Kv } from './kv/kv.js'
import { acquireLock, withLock, type HeldLock, type LockOptions } from './locks/lock.js'
import { listLocks, type LockInfo } from './locks/list-locks.js'
import { releaseLock, type ReleaseOptions } from './locks/take-over.js'
import type { KvPorts } from './ports.js'
import type { Session } from './sessions/session.js'
import { sessionsOf, type SessionInfo, type SessionOptions, type Sessions } from './sessions/sessions.js'

/** A clerk that can be closed. */
export interface ClosableClerk extends ClerkLike {
  close(): Promise<void>
}

/** The store, its locks, caches and bank over any clerk. */
export class Db {
  /**
   * The store with strings for keys and values; `kv.bytes` and `kv.json()` are other views of it.
   */
  readonly kv: Kv
  /** The exactly-once clerk below. */
  readonly clerk: ClosableClerk
  protected readonly ports: KvPorts
  readonly #sessions: Sessions

  constructor(clerk: ClosableClerk, ports: KvPorts) {
    this.clerk = clerk
    this.ports = ports
    this.kv = textKv(clerk, ports)
    this.#sessions = sessionsOf(clerk, ports)
  }

  /** Acquires a lock; release it when done. */
  lock(name: string | Uint8Array, options?: LockOptions): Promise<HeldLock> {
    return acquireLock(this.clerk, this.ports, name, options)
  }

  withLock<T>(name: string | Uint8Array, work: (lock: HeldLock) => Promise<T> | T): Promise<T>
  withLock<T>(name: string | Uint8Array, options: LockOptions, work: (lock: HeldLock) => Promise<T> | T): Promise<T>
  withLock<T>(
    name: string | Uint8Array,
    second: LockOptions | ((lock: HeldLock) => Promise<T> | T),
    third?: (lock: HeldLock) => Promise<T> | T,
  ): Promise<T> {
    if (typeof second === 'function') return withLock(this.clerk, this.ports, name, {}, second)
    return withLock(this.clerk, this.ports, name, second, third!)
  }

  /**
   * Takes a lock from whoever holds it, for operators. The store refuses the writes of the former
   * holder at once (FENCED); its process learns of it by its next renewal, within a quarter of the ttl.
   * The next holder sees `taken: 'expired'`. Answers whether somebody held it.
   */
  releaseLock(name: string | Uint8Array, options?: ReleaseOptions): Promise<boolean> {
    return releaseLock(this.clerk, this.ports, name, options)
  }

  /** Campaigns under this name, and resolves once this process leads. */
  elect(name: string | Uint8Array, options?: ElectOptions): Promise<Leadership> {
    return elect(this.clerk, this.ports, name, options)
  }

  /** The present leader and its value, or undefined if nobody leads. */
  leader(name: string | Uint8Array, options?: Options): Promise<Leader | undefined> {
    return leaderOf(this.clerk, this.ports, name, options)
  }

  /**
   * Who leads, now and whenever that changes. `timeout`: until the first answer; from then on it
   * goes on for as long as it is followed.
   */
  observe(name: string | Uint8Array, options?: Options): AsyncGenerator<Leader | undefined, void, undefined> {
    return observeLeader(this.clerk, this.ports, name, options)
  }

  /** All locks that are held, waited for, or were not released by their last holder, in the order of their names. */
  locks(options?: Options & { readonly prefix?: string | undefined }): AsyncGenerator<LockInfo, void, undefined> {
    return listLocks(this.clerk, this.ports, options)
  }

  /**
   * Opens a session and keeps it alive until it is closed. Keys that are bound to it are deleted
   * when it ends.
   */
  session(options?: SessionOptions): Promise<Session> {
    return this.#sessions.open(options)
  }

  /** All sessions of the store, in the order in which they were opened. */
  sessions(options?: Options): AsyncGenerator<SessionInfo, void, undefined> {
    return this.#sessions.list(options)
  }

  /** Ends any client's session and deletes its keys. Answers whether there was such a session. */
  async revokeSession(id: Index, options?: Options): Promise<boolean> {
    return this.#sessions.revoke(id, options)
  }

  /** A client cache that stays linearizable. */
  cached<V = string>(options: CacheOptions<V> = {}): Cache<V> {
    const kv = options.of ?? (this.kv as unknown as Kv<string, V>)
    return new Cache(this.clerk, this.ports, kv, options)
  }

  /**
   * The calls of a machine of your own (@coppice/machine), where the connection's group hosts one in
   * place of the store.
   */
  machine<Calls>(machine: { calls(clerk: ClerkLike): Calls }): Calls {
    return machine.calls(this.clerk)
  }

  /** Accounts and transfers. */
  bank(options?: BankOptions): Bank {
    return new Bank(this.clerk, this.ports, options)
  }

  /**
   * Finds out what became of a request with the outcome `unknown`. Takes the error or its
   * requestId.
   */
  async resolve(request: number | RequestName, options?: Options): Promise<Resolution> {
    checkOptions(options, KNOWN.call, 'resolve')
    const call: CallOptions = new Budget(this.clerk, this.ports, options).next('resolve')
    return this.clerk.resolve(request, call)
  }

  /**
   * True time, between `earliest` and `latest` (ms since 1970), by the clocks of the store's
   * servers. `earliest` never goes back, whoever asks; `latest` is Infinity while no server was
   * told how wrong its clock can be.
   */
  async time(options?: Options): Promise<TimeRange> {
    checkOptions(options, KNOWN.call, 'time')
    const call: CallOptions = new Budget(this.clerk, this.ports, options).next('time')
    return this.clerk.time?.(call) ?? { earliest: 0, latest: Infinity }
  }

  /**
   * Gives everything back: the signals of its locks, leaderships and sessions are aborted at once,
   * then the store is told, so that others need not wait for a ttl. That takes a second at most;
   * then nothing is left open, and calls fail with CLOSED, those that wait for a lock too.
   * `timeout` and `signal` cut the farewell short, they do not fail it.
   */
  async close(options?: Options): Promise<void> {
    const budget = new Budget(this.clerk, this.ports, options)
    let cancel: () => void = () => undefined
    const late = new Promise<void>((resolve) => (cancel = this.clerk.clock.after(FAREWELL_MS, resolve)))
    const farewell = Promise.race([belongingsOf(this.clerk).giveAllBack(), late])
    // What could not be told ends by the store's time.
    await budget.within(farewell, 'close').catch(() => undefined)
    cancel()
    await this.clerk.close()
  }
}
