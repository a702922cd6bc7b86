// @coppice/keyv: a storage adapter for Keyv 5 and 6. Keyv serializes the values, and the store expires them.
import { EventEmitter } from 'node:events'
import { CoppiceError, openOrUse, type Db, type DbOptions, type DbSource } from '@coppice/vkv'
import { AdapterStore, requireLibrary } from '@coppice/vkv/adapter'
import Keyv from 'keyv'
import { keyv5Layout, keyv6Layout } from './layout.ts'
import { Namespace } from './namespace.ts'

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
  /** A call that may take several requests is passed to `waitUntil`, which makes a drain wait for all of them. */
  #entries: Namespace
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
    this.#entries = new Namespace(this.#store, keyv5Layout(undefined))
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
    this.#entries = new Namespace(this.#store, (this.#isKeyv6 ? keyv6Layout : keyv5Layout)(namespace))
  }

  /**
   * Keyv 6 reads this property when it is given the adapter, and Keyv 5 never does. A read therefore switches the
   * adapter to the contract of Keyv 6. The installed version of Keyv is not a reliable guide, because cache-manager and
   * got may bring their own copy.
   */
  get capabilities(): ByVersion<unknown, Keyv['store'] extends { capabilities?: infer Declared } ? Declared : never> {
    if (!this.#isKeyv6) this.#entries = new Namespace(this.#store, keyv6Layout(this.#namespace))
    this.#isKeyv6 = true
    // Keyv 6 adds its listener next, and may never set a namespace.
    this.#listenersWithFirstKeyv ??= this.listenerCount('error') + 1
    return { compatible: true, store: 'keyvStorage', expires: true }
  }

  async get<Value>(key: string): Promise<Value | undefined> {
    const entries = this.#entries
    return (await (entries.isDirect(key) ? entries.getPresent(key) : this.db.waitUntil(entries.get(key)))) as
      Value | undefined
  }

  getMany<Value>(keys: string[]): Promise<(Value | undefined)[]> {
    return this.db.waitUntil(this.#entries.getMany(keys)) as Promise<(Value | undefined)[]>
  }

  /** `expiry` is the `ttl` of Keyv 5 or the `expires` of Keyv 6. */
  async set(key: string, value: unknown, expiry?: number): Promise<boolean> {
    await this.setMany([{ key, value, [this.#isKeyv6 ? 'expires' : 'ttl']: expiry }])
    return true
  }

  async setMany(entries: readonly KeyvCoppiceEntry[]): Promise<ByVersion<void, boolean[]>> {
    const writes = entries.map(({ key, value, ttl, expires }) => ({
      key,
      value: value as string,
      ttlMs: typeof expires === 'number' ? expires - Date.now() : ttl || undefined,
    }))
    await this.db.waitUntil(this.#entries.setMany(writes))
    return entries.map(() => true) as unknown as ByVersion<void, boolean[]>
  }

  async delete(key: string): Promise<boolean> {
    return (await this.db.waitUntil(this.#entries.deleteMany([key]))).includes(true)
  }

  /** Keyv 5 gets whether any key existed, and Keyv 6 whether each one did. */
  async deleteMany(keys: string[]): Promise<ByVersion<boolean, boolean[]>> {
    const existed = await this.db.waitUntil(this.#entries.deleteMany(keys))
    return (this.#isKeyv6 ? existed : existed.includes(true)) as ByVersion<boolean, boolean[]>
  }

  async has(key: string): Promise<boolean> {
    return (await this.hasMany([key])).includes(true)
  }

  async hasMany(keys: string[]): Promise<boolean[]> {
    return this.db.waitUntil(this.#entries.hasMany(keys))
  }

  /** Deletes the keys of the namespace. Fails with INVALID_ARGUMENT if Keyvs with different namespaces share the adapter. */
  async clear(): Promise<void> {
    if (this.#isShared) throw sharedError('clear cannot tell which namespace to delete')
    await this.db.waitUntil(this.#entries.clear())
  }

  /**
   * Lists the entries of a namespace. If Keyvs with different namespaces share the adapter, that fails with INVALID_ARGUMENT,
   * except for the last Keyv if it has a namespace.
   */
  get iterator(): <Value>(namespace?: string) => AsyncGenerator<(string | Awaited<Value> | undefined)[], void> {
    // Each Keyv 5 reads this property once, after it has set its namespace. Its calls then pass that of the last Keyv.
    const ofCaller = this.#namespace
    return (namespace) => this.#list(namespace, ofCaller)
  }

  async *#list(namespace: string | undefined, ofCaller: string | undefined): AsyncGenerator<string[], void> {
    if (this.#isShared && (!namespace || ofCaller !== this.#namespace))
      throw sharedError('iterator cannot tell which entries to list')
    const isOwn = this.#isKeyv6 || namespace === this.#namespace
    for await (const entry of (isOwn ? this.#entries : new Namespace(this.#store, keyv5Layout(namespace))).entries())
      // A shared adapter stores the entries of the other Keyvs in the last one's namespace too.
      if (!this.#isShared || entry[0].startsWith(`${namespace}:`)) yield entry
  }

  /** Closes the connection if the adapter opened it. */
  disconnect(): Promise<void> {
    return this.#close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.disconnect()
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
