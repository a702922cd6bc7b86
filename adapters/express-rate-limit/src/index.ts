// @coppice/express-rate-limit: a store that counts the hits of all processes together, and each hit exactly once.
import { openOrUse, type DbOptions, type DbSource, type Kv } from '@coppice/vkv'
import { hasExpired, requireLibrary, storedKey, storedTtl } from '@coppice/vkv/adapter'
import type { ClientRateLimitInfo, Options, Store } from 'express-rate-limit'

/** The options of the store, in addition to those of `connect`. */
export interface CoppiceStoreOptions extends DbOptions {
  /** The prefix of the store's keys. Each limiter needs its own. Default `rl:`. */
  readonly prefix?: string | undefined
}

/** Counts hits in a Coppice cluster: `rateLimit({ store: new CoppiceStore(url) })`. */
export class CoppiceStore implements Store {
  readonly localKeys = false
  readonly prefix: string
  readonly #kv: Kv
  readonly #close: () => Promise<void>
  #windowMs = 60_000

  /** `source` is the URL of a cluster (default: COPPICE_URL), or an open `Db`, which `shutdown` leaves open. */
  constructor(source?: DbSource, { prefix = 'rl:', ...options }: CoppiceStoreOptions = {}) {
    requireLibrary('express-rate-limit', ['7', '8'], import.meta.url)
    const { db, close } = openOrUse(source, options)
    this.prefix = prefix
    this.#kv = db.kv.prefix(prefix)
    this.#close = close
  }

  init({ windowMs }: Pick<Options, 'windowMs'>): void {
    this.#windowMs = windowMs
  }

  async get(key: string): Promise<ClientRateLimitInfo | undefined> {
    const entry = await this.#kv.getEntry(storedKey(key, this.prefix))
    return entry === undefined ? undefined : infoOf(Number(entry.value), entry.ttlMs)
  }

  async increment(key: string): Promise<ClientRateLimitInfo> {
    // If the window has no duration, every hit counts as the first hit of a new window.
    if (hasExpired(this.#windowMs)) return infoOf(1, 0)
    const ttl = storedTtl(this.#windowMs)
    const { value, ttlMs } = await this.#kv.increment(storedKey(key, this.prefix), 1, { ttl })
    return infoOf(value, ttlMs)
  }

  /** Takes a hit back, unless its window has expired. */
  async decrement(key: string): Promise<void> {
    const stored = storedKey(key, this.prefix)
    await this.#kv.txn().if(stored, { exists: true, valueNot: '0' }).increment(stored, -1).commit()
  }

  async resetKey(key: string): Promise<void> {
    await this.#kv.delete(storedKey(key, this.prefix))
  }

  async resetAll(): Promise<void> {
    await this.#kv.deleteRange({ prefix: '' })
  }

  /** Closes the connection if the store opened it. */
  shutdown(): Promise<void> {
    return this.#close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.shutdown()
  }
}

function infoOf(totalHits: number, ttlMs: number | undefined): ClientRateLimitInfo {
  return { totalHits, resetTime: ttlMs === undefined ? undefined : new Date(Date.now() + ttlMs) }
}
