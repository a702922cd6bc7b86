// @coppice/keyv: a storage adapter for Keyv 5 and 6. Keyv serializes the values, and the store expires them.
import { EventEmitter } from 'node:events'
import { CoppiceError, openOrUse, type Db, type DbOptions, type DbSource } from '@coppice/vkv'
import { AdapterStore, requireLibrary } from '@coppice/vkv/adapter'
import Keyv from 'keyv'
import { keyv5Layout, keyv6Layout } from './layout.ts'

/** The options of the adapter, in addition to those of `connect`. */
export interface KeyvCoppiceOptions extends DbOptions {
  /** The prefix of the adapter's keys in the store. Default `keyv/`. */
  readonly prefix?: string | undefined
}

/** An entry for `setMany`. */
export interface KeyvCoppiceEntry {
  readonly key: string
  readonly value: unknown
  /** From Keyv 5: the time to live in milliseconds. */
  readonly ttl?: number | undefined
  /** From Keyv 6: the time of expiry in milliseconds since the Unix epoch. */
  readonly expires?: number | undefined
}

/** The options that `createKeyv` passes on to Keyv. */
export interface CreateKeyvOptions {
  readonly namespace?: string | undefined
  /** The default time to live in milliseconds. */
  readonly ttl?: number | undefined
  /** Only for Keyv 5. Keyv 6 throws whenever it has no listener for `error`. */
  readonly throwOnErrors?: boolean | undefined
}

/** Picks the type that the installed Keyv declares for its adapters. */
type ByVersion<Keyv5, Keyv6> = Awaited<ReturnType<Keyv['deleteMany']>> extends boolean ? Keyv5 : Keyv6

/** Stores Keyv's entries in a Coppice cluster: `new Keyv({ store: new KeyvCoppice(url) })`. */
export class KeyvCoppice extends EventEmitter {
  /**
   * The adapter reports the dialect `etcd`, because Keyv 5 offers an iterator only for the dialects that it knows by
   * name.
   */
  readonly opts: { readonly dialect: string; readonly prefix: string }
  readonly db: Db
  readonly #store: AdapterStore
  readonly #close: () => Promise<void>
  #isKeyv6 = false
  #namespace: string | undefined
  #layout = keyv5Layout(undefined)
  /**
   * The number of `error` listeners once the first Keyv has the adapter. Each Keyv adds one before it sets its namespace.
   * That tells a second Keyv from a first one that changes its namespace, as Cacheable makes it do.
   */
  #listenersWithFirstKeyv: number | undefined
  /** Whether Keyvs with different namespaces use the adapter. */
  #isShared = false

  /** `source` is the URL of a cluster (default: COPPICE_URL), or an open `Db`, which `disconnect` leaves open. */
  constructor(source?: DbSource, { prefix = 'keyv/', ...options }: KeyvCoppiceOptions = {}) {
    super()
    requireLibrary('keyv', ['5.2.2', '6'], import.meta.url)
    const { db, close } = openOrUse(source, options)
    this.db = db
    this.#close = close
    this.#store = new AdapterStore(db.kv, prefix)
    this.opts = { dialect: 'etcd', prefix }
  }

  /** Keyv sets this property. With Keyv 6, a change fails with INVALID_ARGUMENT once a second Keyv has the adapter. */
  get namespace(): string | undefined {
    return this.#namespace
  }

  set namespace(namespace: string | undefined) {
    const listeners = this.listenerCount('error')
    if (listeners > 0) this.#listenersWithFirstKeyv ??= listeners
    if (namespace !== this.#namespace && listeners > (this.#listenersWithFirstKeyv ?? 0)) {
      // The keys of Keyv 5 name their namespace, and its test suite requires that an adapter can be shared.
      if (this.#isKeyv6) throw sharedError(`the namespace ${JSON.stringify(namespace)} cannot be set`)
      this.#isShared = true
    }
    this.#namespace = namespace
    this.#layout = (this.#isKeyv6 ? keyv6Layout : keyv5Layout)(namespace)
  }

  /**
   * Keyv 6 reads this property when it is given the adapter, and Keyv 5 never does. A read therefore switches the
   * adapter to the contract of Keyv 6. The installed version of Keyv is not a reliable guide, because cache-manager and
   * got may bring their own copy.
   */
  get capabilities(): ByVersion<unknown, Keyv['store'] extends { capabilities?: infer Declared } ? Declared : never> {
    this.#isKeyv6 = true
    // Keyv 6 adds its listener next, and may never set a namespace.
    this.#listenersWithFirstKeyv ??= this.listenerCount('error') + 1
    this.#layout = keyv6Layout(this.#namespace)
    return { compatible: true, store: 'keyvStorage', expires: true }
  }

  async get<Value>(key: string): Promise<Value | undefined> {
    const layout = this.#layout
    if (layout.former(key) !== undefined) return (await this.getMany<Value>([key]))[0]
    return (await this.#store.getText(layout.stored(key))) as Value | undefined
  }

  async getMany<Value>(keys: string[]): Promise<(Value | undefined)[]> {
    const found = await this.#eachKey(keys, (stored) => this.#store.getMany(stored))
    return found.map((value) => value && (textOf(value) as Value))
  }

  /** `expiry` is the `ttl` of Keyv 5 or the `expires` of Keyv 6. */
  async set(key: string, value: unknown, expiry?: number): Promise<boolean> {
    await this.setMany([{ key, value, [this.#isKeyv6 ? 'expires' : 'ttl']: expiry }])
    return true
  }

  async setMany(entries: readonly KeyvCoppiceEntry[]): Promise<ByVersion<void, boolean[]>> {
    const layout = this.#layout
    const writes = entries.flatMap(({ key, value, ttl, expires }) => {
      const ttlMs = typeof expires === 'number' ? expires - Date.now() : ttl || undefined
      const write = { key: layout.stored(key), value: value as string, ttlMs }
      const former = layout.former(key)
      // Delete the entry under the former key. Otherwise its value would reappear when the new entry expires.
      return former === undefined ? [write] : [write, { key: former, value: '', ttlMs: 0 }]
    })
    const [only] = writes
    if (only !== undefined && writes.length === 1) await this.#store.set(only.key, only.value, only.ttlMs)
    else await this.#store.setMany(writes)
    return entries.map(() => true) as unknown as ByVersion<void, boolean[]>
  }

  async delete(key: string): Promise<boolean> {
    return (await this.#deleteEach([key])).includes(true)
  }

  /** Keyv 5 gets whether any key existed, and Keyv 6 whether each one did. */
  async deleteMany(keys: string[]): Promise<ByVersion<boolean, boolean[]>> {
    const existed = await this.#deleteEach(keys)
    return (this.#isKeyv6 ? existed : existed.includes(true)) as ByVersion<boolean, boolean[]>
  }

  async has(key: string): Promise<boolean> {
    return (await this.hasMany([key])).includes(true)
  }

  async hasMany(keys: string[]): Promise<boolean[]> {
    return this.#eachKey(keys, (stored) => this.#store.hasMany(stored))
  }

  /**
   * Deletes the keys of the namespace. Without a namespace it deletes all keys with the adapter's prefix. Fails with
   * INVALID_ARGUMENT if Keyvs with different namespaces share the adapter.
   */
  async clear(): Promise<void> {
    if (this.#isShared) throw sharedError('clear cannot tell which namespace to delete')
    await this.#store.clear(this.#layout.prefix)
  }

  async *iterator<Value>(namespace?: string): AsyncGenerator<(string | Awaited<Value> | undefined)[], void> {
    const layout = this.#isKeyv6 ? this.#layout : keyv5Layout(namespace)
    for await (const { key, value } of this.#store.entries(layout.prefix)) yield [layout.listed(key), textOf(value)]
  }

  /** Closes the connection if the adapter opened it. */
  disconnect(): Promise<void> {
    return this.#close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.disconnect()
  }

  #deleteEach(keys: readonly string[]): Promise<boolean[]> {
    return this.#eachKey(keys, (stored) => this.#store.deleteMany(stored))
  }

  /**
   * Runs a batch on both the present and the former stored keys. If the result for a present key is empty, the result
   * for its former key is used.
   */
  async #eachKey<T>(keys: readonly string[], batch: (stored: string[]) => Promise<T[]>): Promise<T[]> {
    const layout = this.#layout
    const former = keys.map((key) => layout.former(key))
    const results = await batch([
      ...keys.map((key) => layout.stored(key)),
      ...former.filter((key) => key !== undefined),
    ])
    let next = keys.length
    return former.map((key, i) => {
      const fallback = key === undefined ? results[i] : results[next++]
      return (results[i] || fallback) as T
    })
  }
}

/** Creates a Keyv on a Coppice cluster. */
export function createKeyv(source?: DbSource, options: KeyvCoppiceOptions & CreateKeyvOptions = {}): Keyv {
  const { namespace, ttl, throwOnErrors, ...own } = options
  const ofKeyv = Object.entries({ namespace, ttl, throwOnErrors }).filter(([, value]) => value !== undefined)
  return new Keyv({ store: new KeyvCoppice(source, own), ...Object.fromEntries(ofKeyv) })
}

function sharedError(problem: string): CoppiceError {
  const message = `${problem}, because several Keyvs use this adapter. Create one KeyvCoppice for each Keyv`
  return new CoppiceError(message, { code: 'INVALID_ARGUMENT', outcome: 'not-applied' })
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString()
}
