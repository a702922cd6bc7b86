// A holder is the store's record of one client cache, and owns that cache's leases on keys (PROTOCOL 9). The client
// opens the holder on first use, and keeps it alive while the cache is used. A watch tells the client which leases a
// writer is waiting for. The client counts the holder's ttl on its own clock from the moment at which it sent each
// request. The holder therefore expires on the client before it expires in the store.
import {
  CoppiceError,
  isPermanent,
  latestOf,
  LeaseDeadline,
  trustedUntil,
  type Change,
  type Index,
  type Millis,
} from '@coppice/protocol'
import type { ClerkLike, WatchHandle } from '@coppice/clerk/core'
import {
  decodeCacheOpened,
  decodeKeepReply,
  encodeCacheClose,
  encodeCacheDrop,
  encodeCacheForget,
  encodeCacheKeep,
  encodeCacheOpen,
  KEEP_REVOKED,
  KEEP_UNKNOWN,
  MAX_FORGET,
  type Forgotten,
} from '../../core/wire/operations/cache-operations.ts'
import { STREAM_CACHES, topicOfHolder } from '../../core/wire/changes.ts'
import { giveUp, tryToFree, heldResourcesOf, FAREWELL_MS, type Send } from '../calls/held-resources.ts'
import { Budget } from '../calls/budget.ts'
import { paramsOf, safeTtlMs } from '../calls/safe-time.ts'
import type { KvPorts } from '../ports.ts'

/** The number of keep-alives per ttl. */
const KEEPS = 3
/**
 * A cache's lease holder is closed after it has been unused for IDLE_TTLS times its ttl, or for MIN_IDLE_MS if that is
 * longer.
 */
const IDLE_TTLS = 10
const MIN_IDLE_MS = 10_000
/** The leases of evicted entries are returned in batches of this size, or with the next keep-alive. */
const LAZY_FORGETS = 100

/**
 * Operations on leases are sent unordered. An earlier write of this connection may be waiting for a lease to be
 * returned. If the return had to wait for that write, both would be stuck.
 */
const UNORDERED = { ordered: false, failFast: false } as const

/** The events that the holder reports to its cache. */
export interface LeaseEvents {
  /**
   * Called when log entry `index` has revoked the lease on this key. Any lease on the key that was granted before that
   * entry is void.
   */
  revoked(key: Uint8Array, index: Index): void
  /** Entry `index` has revoked the leases on all keys. */
  allRevoked(index: Index): void
}

/** A full store may refuse a holder or a lease. The cache then reads without one. */
export function ignoreNoSpace(error: unknown): undefined {
  if (!(error instanceof CoppiceError && error.code === 'NO_SPACE')) throw error
  return undefined
}

export class CacheHolder {
  readonly ttlMs: number
  readonly #clerk: ClerkLike
  readonly #events: LeaseEvents
  readonly #giveBack: () => Promise<unknown>
  #id: Index = 0
  readonly #deadline = new LeaseDeadline()
  #opening: Promise<Index> | undefined
  #watch: WatchHandle | undefined
  #cancelKeep: () => void = () => undefined
  #cancelJumps: (() => void) | undefined
  #usedAt: Millis = -Infinity
  #forgets: Forgotten[] = []
  #flushing = false
  #closed = false

  constructor(clerk: ClerkLike, ports: KvPorts, ttlMs: number, events: LeaseEvents) {
    this.#clerk = clerk
    this.ttlMs = ttlMs
    this.#events = events
    this.#giveBack = () => this.close(new Budget(clerk, ports, { timeout: FAREWELL_MS }))
  }

  /** The holder's id, or 0 if none is open. */
  get id(): Index {
    return this.#id
  }

  /** Whether this holder's leases are certainly in force. `latest` is an upper bound on the present time. */
  valid(latest: Millis): boolean {
    return this.#deadline.holds(latest)
  }

  /**
   * Returns the id of the cache's lease holder, and opens a holder in the store if needed. Returns 0 if the store
   * already has too many holders, or no space.
   */
  async ensure(budget: Budget): Promise<Index> {
    this.#usedAt = latestOf(this.#clerk.clock)
    if (this.#id !== 0 || this.#unwanted) return this.#id
    // All callers share this attempt, so it continues when the first caller gives up.
    this.#opening ??= heldResourcesOf(this.#clerk)
      .track(this.#open())
      .finally(() => (this.#opening = undefined))
    return budget.within(this.#opening, 'cached read')
  }

  get #unwanted(): boolean {
    return this.#closed || heldResourcesOf(this.#clerk).closing
  }

  async #open(): Promise<Index> {
    const sentAt = latestOf(this.#clerk.clock)
    const reply = await this.#clerk.submit(encodeCacheOpen(this.ttlMs), UNORDERED).catch(ignoreNoSpace)
    const id = reply === undefined ? 0 : decodeCacheOpened(reply)
    if (id === 0) return 0
    if (this.#unwanted) {
      void tryToFree(this.#clerk, this.#closeRequest(id))
      return 0
    }
    this.#id = id
    heldResourcesOf(this.#clerk).add(this.#giveBack)
    this.#deadline.prolong(sentAt, this.#safeMs(this.ttlMs))
    // Send a keep-alive as soon as the host wakes from sleep, because the scheduled one would come too late.
    this.#cancelJumps = this.#clerk.clock.onJump?.(() => this.#keepLater(id, 0))
    const filter = { stream: STREAM_CACHES, topic: topicOfHolder(id), exact: true, from: id + 1 }
    try {
      this.#watch = this.#clerk.watch(filter, {
        changes: (batch) => this.#onChanges(id, batch),
        end: () => this.lose(id),
      })
    } catch (error) {
      this.lose(id)
      throw error
    }
    this.#keepLater(id, this.ttlMs / KEEPS)
    return id
  }

  /** Records that the cache was used, so that the holder stays open. */
  used(latest: Millis): void {
    this.#usedAt = latest
  }

  /**
   * Shortens a duration that is measured in the log's time, so that it is certain to elapse on this process's clock
   * before it elapses in the log.
   */
  #safeMs(ms: number): number {
    return safeTtlMs(ms, paramsOf(this.#clerk))
  }

  /**
   * Returns the earliest local time at which a key can expire. `restMs` is the key's remaining ttl according to a
   * reply, and `sentAt` is the time at which the request was sent.
   */
  endOf(sentAt: Millis, restMs: number): Millis {
    return trustedUntil(sentAt, this.#safeMs(restMs))
  }

  /**
   * Gives the lease on a key back to the store. `lazily` means that no writer is waiting for the lease, so it can be
   * given back later in a batch.
   */
  forget(key: Uint8Array, upTo: Index, lazily: boolean): void {
    if (this.#id === 0) return
    this.#forgets.push({ key, upTo })
    if (lazily && this.#forgets.length < LAZY_FORGETS) return
    if (this.#flushing) return
    this.#flushing = true
    this.#clerk.clock.endOfTurn(() => this.flush())
  }

  /**
   * Sends the store the leases that `forget` has queued. If `ordered` is true, the store receives them before the next
   * write of this connection.
   */
  flush(ordered = false): void {
    this.#flushing = false
    const id = this.#id
    while (id !== 0 && this.#forgets.length > 0) {
      const some = this.#forgets.splice(0, MAX_FORGET)
      // If the leases cannot be given back, close the cache's lease holder, which releases all its leases. Otherwise
      // the leases would block writers.
      this.#clerk.submit(encodeCacheForget(id, some), ordered ? undefined : UNORDERED).catch(() => this.lose(id))
    }
    this.#forgets = []
  }

  /** Closes the holder and returns its leases. */
  async close(budget: Budget): Promise<void> {
    this.#closed = true
    const id = this.#id
    const leftMs = this.#deadline.until - latestOf(this.#clerk.clock)
    this.#end()
    if (id !== 0) await giveUp(this.#clerk, budget, 'cache', leftMs, this.#closeRequest(id))
  }

  #onChanges(id: Index, batch: readonly Change[]): void {
    if (id !== this.#id) return
    let bytes = 0
    for (const { index, payload, size } of batch) {
      bytes += size
      this.#events.revoked(payload, index)
      this.forget(payload, index, false)
    }
    this.#watch?.consumed(bytes)
  }

  #keepLater(id: Index, ms: number): void {
    this.#cancelKeep()
    this.#cancelKeep = this.#clerk.clock.after(ms, () => void this.#keep(id))
  }

  async #keep(id: Index): Promise<void> {
    if (id !== this.#id) return
    const sentAt = latestOf(this.#clerk.clock)
    if (sentAt - this.#usedAt > Math.max(MIN_IDLE_MS, IDLE_TTLS * this.ttlMs)) return this.lose(id)
    this.flush()
    try {
      const { status, index } = decodeKeepReply(
        await this.#clerk.submit(encodeCacheKeep(id), {
          timeoutMs: Math.max(this.ttlMs, 1_000),
          renewal: true,
          periodic: true,
        }),
      )
      if (id !== this.#id) return
      if (status === KEEP_UNKNOWN) return this.lose(id)
      if (status === KEEP_REVOKED) {
        // The store has revoked a lease, but the watch has lost that revocation or has not delivered it yet. Give up
        // all leases, so that writers need not wait for the watch.
        this.#events.allRevoked(index)
        this.#clerk.submit(encodeCacheDrop(id, index), UNORDERED).catch(() => this.lose(id))
      }
      this.#deadline.prolong(sentAt, this.#safeMs(this.ttlMs))
      this.#keepLater(id, this.ttlMs / KEEPS)
    } catch (error) {
      // A failed keep-alive is safe, because the leases still expire on time. Retry it, unless the error is permanent
      // or the holder expired more than a ttl ago.
      if (id !== this.#id) return
      if (isPermanent(error) || latestOf(this.#clerk.clock) - this.#deadline.until > this.ttlMs) this.lose(id)
      else this.#keepLater(id, this.ttlMs / 10)
    }
  }

  /** Discards the cache's lease holder, if it has this id. The next read opens a new holder. */
  lose(id: Index): void {
    if (id !== this.#id) return
    this.#end()
    void tryToFree(this.#clerk, this.#closeRequest(id))
  }

  #closeRequest(id: Index): Send {
    return (options) => this.#clerk.submit(encodeCacheClose(id), { ...options, ...UNORDERED })
  }

  #end(): void {
    this.#id = 0
    heldResourcesOf(this.#clerk).delete(this.#giveBack)
    this.#deadline.end()
    this.#cancelJumps?.()
    this.#cancelJumps = undefined
    this.#cancelKeep()
    this.#watch?.close()
    this.#watch = undefined
    this.#forgets = []
    this.#events.allRevoked(Infinity)
  }
}
