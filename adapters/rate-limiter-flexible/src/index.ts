// @coppice/rate-limiter-flexible: a limiter that counts each point exactly once, even if a server fails meanwhile.
import type { Db } from '@coppice/vkv'
import { requireLibrary, storedKey, storedTtl } from '@coppice/vkv/adapter'
import library, {
  type IRateLimiterStoreOptions,
  type RateLimiterRes,
  type RateLimiterStoreAbstract,
} from 'rate-limiter-flexible'
// @ts-expect-error The library's types declare this class in the main entry, which does not export it.
import StoreAbstract from 'rate-limiter-flexible/lib/RateLimiterStoreAbstract.js'

const Base = StoreAbstract as typeof RateLimiterStoreAbstract

/** The options of the library's limiters that have a store. */
export interface RateLimiterCoppiceOptions extends IRateLimiterStoreOptions {
  /** A `Db` from `connect` or `open`. */
  readonly storeClient: Db
}

interface Counter {
  readonly value: number
  /** The time until the points are reset, or undefined if they never are. */
  readonly ttlMs?: number | undefined
}

/** Counts points in a Coppice cluster: `new RateLimiterCoppice({ storeClient: db, points: 6, duration: 1 })`. */
export class RateLimiterCoppice extends Base {
  // The base class has these properties, but its types do not declare them.
  declare client: Db
  declare points: number

  constructor(options: RateLimiterCoppiceOptions) {
    super(options)
    requireLibrary('rate-limiter-flexible', ['5', '6', '7', '8', '9', '10', '11'], import.meta.url)
    this.client = options.storeClient
  }

  /** @internal */
  async _upsert(key: string, points: number | string, msDuration: number, forceExpire = false): Promise<Counter> {
    const value = /^-?\d+$/.test(String(points)) ? Number(points) : NaN
    if (!Number.isSafeInteger(value)) throw new RangeError(`points must be an integer, but got ${points}`)
    const ttl = msDuration > 0 ? storedTtl(msDuration) : undefined
    if (!forceExpire) return this.client.kv.increment(storedKey(key), value, { ttl })
    await this.client.kv.put(storedKey(key), String(value), { ttl })
    return { value, ttlMs: ttl }
  }

  /** @internal */
  async _get(key: string): Promise<Counter | null> {
    const entry = await this.client.kv.getEntry(storedKey(key))
    return entry === undefined ? null : { value: Number(entry.value), ttlMs: entry.ttlMs }
  }

  /** @internal */
  async _delete(key: string): Promise<boolean> {
    return (await this.client.kv.delete(storedKey(key))).existed
  }

  /** @internal */
  _getRateLimiterRes(_key: string, changedPoints: number, { value, ttlMs }: Counter): RateLimiterRes {
    const remaining = Math.max(this.points - value, 0)
    return new library.RateLimiterRes(remaining, ttlMs ?? -1, value, value === changedPoints)
  }
}
