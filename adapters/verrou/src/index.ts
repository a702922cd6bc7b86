// @coppice/verrou: a lock store for Verrou. A Verrou lock expires by its time to live, and another process can take it
// over by naming its owner. It is therefore a key whose value is the owner, and not one of the KV store's own locks.
import { setTimeout as sleep } from 'node:timers/promises'
import { DELETE, openOrUse, type DbOptions, type DbSource, type Kv } from '@coppice/vkv'
import { hasExpired, requireLibrary, storedKey, storedTtl } from '@coppice/vkv/adapter'
import { E_LOCK_NOT_OWNED } from '@verrou/core'
import type { LockStore } from '@verrou/core/types'

/** The KV store removes an expired key up to this many ms late. */
const TICK_MS = 10

/** The options of the store, in addition to those of `connect`. */
export interface CoppiceStoreOptions extends DbOptions {
  /** The URL of a cluster (default: COPPICE_URL), or an open `Db`, which `close` leaves open. */
  readonly url?: DbSource | undefined
  /** The prefix of the store's keys. Default `verrou/`. */
  readonly prefix?: string | undefined
}

/** Creates a driver for Verrou's configuration: `{ driver: coppiceStore({ url }) }`. */
export function coppiceStore(options?: CoppiceStoreOptions): { readonly factory: () => CoppiceStore } {
  return { factory: () => new CoppiceStore(options) }
}

/** Stores Verrou's locks in a Coppice cluster. */
export class CoppiceStore implements LockStore {
  readonly #kv: Kv
  readonly #prefix: string
  readonly #close: () => Promise<void>

  constructor({ url, prefix = 'verrou/', ...options }: CoppiceStoreOptions = {}) {
    requireLibrary('@verrou/core', ['0.5'], import.meta.url)
    const { db, close } = openOrUse(url, options)
    this.#kv = db.kv.prefix(prefix)
    this.#prefix = prefix
    this.#close = close
  }

  /** With a `ttl` of null or 0 the lock does not expire. */
  async save(key: string, owner: string, ttl: number | null): Promise<boolean> {
    return (await this.#kv.put(this.#key(key), owner, { ifAbsent: true, ttl: storedTtl(ttl || undefined) })).ok
  }

  async delete(key: string, owner: string): Promise<void> {
    if (!(await this.#kv.condPut(this.#key(key), owner, DELETE)).ok) throw new E_LOCK_NOT_OWNED()
  }

  async forceDelete(key: string): Promise<void> {
    await this.#kv.delete(this.#key(key))
  }

  /** Waits for the expiry of a lock whose ttl is about to end, because Verrou expects a lock never to outlast its ttl. */
  async exists(key: string): Promise<boolean> {
    let entry = await this.#kv.getEntry(this.#key(key))
    const version = entry?.version
    while (entry?.ttlMs !== undefined && entry.ttlMs <= TICK_MS && entry.version === version) {
      await sleep(TICK_MS)
      entry = await this.#kv.getEntry(this.#key(key))
    }
    return entry !== undefined
  }

  async extend(key: string, owner: string, duration: number): Promise<void> {
    if (hasExpired(duration)) return this.delete(key, owner)
    const extended = await this.#kv.condPut(this.#key(key), owner, owner, { ttl: storedTtl(duration) })
    if (!extended.ok) throw new E_LOCK_NOT_OWNED()
  }

  /**
   * Returns a fencing token, which is higher than that of every earlier holder of the lock. A resource that rejects
   * tokens below the highest one it has seen is safe from late holders. Fails like `extend` if the lock is not owned.
   */
  async tokenOf({ key, owner }: { readonly key: string; readonly owner: string }): Promise<number> {
    const entry = await this.#kv.getEntry(this.#key(key))
    if (entry?.value !== owner) throw new E_LOCK_NOT_OWNED()
    return entry.version
  }

  /** Closes the connection if the store opened it. */
  close(): Promise<void> {
    return this.#close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #key(key: string): string {
    return storedKey(key, this.#prefix)
  }
}
