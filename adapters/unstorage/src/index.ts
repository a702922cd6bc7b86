// @coppice/unstorage: an unstorage driver. The store expires items, and `storage.watch` sees every process's changes.
import { openOrUse, type Db, type DbOptions, type DbSource } from '@coppice/vkv'
import { AdapterStore, requireLibrary } from '@coppice/vkv/adapter'
import type { Driver } from 'unstorage'
import { decodeRaw, decodeText, encodeRaw } from './values.ts'
import { watchItems } from './watch.ts'

/** The options of the driver, in addition to those of `connect`. */
export interface CoppiceDriverOptions extends DbOptions {
  /** The URL of a cluster (default: COPPICE_URL), or an open `Db`, which `dispose` leaves open. */
  readonly url?: DbSource | undefined
  /** The prefix of the driver's keys in the store. Default `unstorage`. */
  readonly base?: string | undefined
  /** The time to live of items in seconds, unless `setItem` names another. By default, and with 0, items stay. */
  readonly ttl?: number | undefined
  /** Ignored. Nitro passes the driver's name along with its options. */
  readonly driver?: string | undefined
}

interface ItemOptions {
  readonly ttl?: number | undefined
}

/** Creates the driver: `createStorage({ driver: coppiceDriver({ url }) })`. */
export default function coppiceDriver(
  options: CoppiceDriverOptions = {},
): Driver<CoppiceDriverOptions, Db> & AsyncDisposable {
  requireLibrary('unstorage', ['1.2.0'], import.meta.url)
  const { url, base = 'unstorage', ttl, driver: _driver, ...connectOptions } = options
  const { db, close } = openOrUse(url, connectOptions)
  const store = new AdapterStore(db.kv, base === '' ? '' : `${base.replace(/:$/, '')}:`)
  const ttlMsOf = (item: ItemOptions | undefined) => Number(item?.ttl ?? ttl) * 1_000 || undefined
  return {
    name: 'coppice',
    flags: { ttl: true },
    options,
    getInstance: () => db,
    hasItem: (key) => store.kv.has(store.key(key)),
    getItem: async (key) => decodeText(await store.get(key)),
    getItems: async (items) => {
      const values = await store.getMany(items.map(({ key }) => key))
      return items.map(({ key }, i) => ({ key, value: decodeText(values[i]) }))
    },
    getItemRaw: async (key) => decodeRaw(await store.get(key)),
    setItem: (key, value, item: ItemOptions | undefined) => store.set(key, value, ttlMsOf(item)),
    setItems: (items, common: ItemOptions | undefined) =>
      store.setMany(
        items.map(({ key, value, options: item }) => ({ key, value, ttlMs: ttlMsOf({ ...common, ...item }) })),
      ),
    setItemRaw: (key, value: unknown, item: ItemOptions | undefined) => store.set(key, encodeRaw(value), ttlMsOf(item)),
    removeItem: async (key) => void (await store.delete(key)),
    getMeta: async (key) => {
      const entry = await store.kv.getEntry(store.key(key))
      if (entry === undefined) return null
      return { version: entry.version, ...(entry.ttlMs === undefined ? {} : { ttl: entry.ttlMs / 1_000 }) }
    },
    getKeys: async (prefix) => {
      const keys: string[] = []
      for await (const key of store.keys(prefix)) keys.push(key)
      return keys
    },
    clear: (prefix) => store.clear(prefix),
    dispose: close,
    [Symbol.asyncDispose]: close,
    watch: (callback) => watchItems(store, callback),
  }
}
