// @coppice/express-session: a session store. The KV store expires each session together with its cookie.
import { openOrUse, type DbOptions, type DbSource } from '@coppice/vkv'
import { AdapterStore, hasExpired, parseStoredJson, requireLibrary, storedTtl } from '@coppice/vkv/adapter'
import session, { type SessionData } from 'express-session'

/** The options of the store, in addition to those of `connect`. */
export interface CoppiceStoreOptions extends DbOptions {
  /** The prefix of the store's keys. Default `sess:`. */
  readonly prefix?: string | undefined
  /** The time to live, in seconds, of a session whose cookie has no expiry date. By default, and with 0, one day. */
  readonly ttl?: number | undefined
  /** If true, a request that only reads a session does not extend it. Default false. */
  readonly disableTouch?: boolean | undefined
}

type Callback<T = void> = (error?: unknown, value?: T) => void

const DEFAULT_TTL_SECONDS = 86_400

/** Stores sessions in a Coppice cluster: `session({ store: new CoppiceStore(url), … })`. */
export class CoppiceStore extends session.Store {
  readonly #store: AdapterStore
  readonly #close: () => Promise<void>
  readonly #ttlMs: number
  readonly #disableTouch: boolean
  /** The settings and the expiry date with which the cookie of each request's session was loaded. */
  readonly #loaded = new WeakMap<object, { readonly settings: string; readonly expires: unknown }>()

  /** `source` is the URL of a cluster (default: COPPICE_URL), or an open `Db`, which `close` leaves open. */
  constructor(
    source?: DbSource,
    { prefix = 'sess:', ttl, disableTouch = false, ...options }: CoppiceStoreOptions = {},
  ) {
    super()
    requireLibrary('express-session', ['1.10.0'], import.meta.url)
    const { db, close } = openOrUse(source, options)
    this.#store = new AdapterStore(db.kv, prefix)
    this.#close = close
    this.#ttlMs = (ttl || DEFAULT_TTL_SECONDS) * 1_000
    this.#disableTouch = disableTouch
  }

  override get(sid: string, callback: Callback<SessionData | null>): void {
    withCallback(async () => {
      const bytes = await this.#store.get(sid)
      return bytes === undefined ? null : parse(bytes)
    }, callback)
  }

  override set(sid: string, data: SessionData, callback?: Callback): void {
    withCallback(async () => this.#store.set(sid, JSON.stringify(data), this.#ttlMsOf(data)), callback)
  }

  override createSession(
    ...args: Parameters<session.Store['createSession']>
  ): ReturnType<session.Store['createSession']> {
    const created = super.createSession(...args)
    this.#loaded.set(created.cookie, { settings: settingsOf(created.cookie), expires: created.cookie.expires })
    return created
  }

  /** Extends the session. A deleted session stays deleted, and data that other requests have saved is kept. */
  override touch(sid: string, data: SessionData, callback?: Callback): void {
    withCallback(async () => {
      if (this.#disableTouch) return
      const store = this.#store
      const [key, ttlMs] = [store.key(sid), this.#ttlMsOf(data)]
      const touched = (bytes: Uint8Array) =>
        store.wrap(sid, JSON.stringify({ ...parse(store.unwrap(key, bytes).value), cookie: data.cookie }))
      // express-session does not save a session of which only the cookie has changed, as for "remember me".
      const loaded = this.#loaded.get(data.cookie)
      if (hasExpired(ttlMs)) await store.delete(sid)
      else if (loaded === undefined || loaded.settings === settingsOf(data.cookie))
        await store.kv.expire(key, storedTtl(ttlMs) ?? null)
      else await store.kv.update(key, (bytes) => bytes && touched(bytes), { ttl: storedTtl(ttlMs) })
    }, callback)
  }

  override destroy(sid: string, callback?: Callback): void {
    withCallback(async () => void (await this.#store.delete(sid)), callback)
  }

  override clear(callback?: Callback): void {
    withCallback(() => this.#store.clear(), callback)
  }

  override length(callback: Callback<number>): void {
    withCallback(() => this.#store.kv.count(), callback)
  }

  override all(callback: Callback<Record<string, SessionData>>): void {
    withCallback(async () => {
      const sessions: [string, SessionData][] = []
      for await (const { key, value } of this.#store.entries()) sessions.push([key, parse(value)])
      return Object.fromEntries(sessions)
    }, callback)
  }

  /** Closes the connection if the store opened it. */
  close(): Promise<void> {
    return this.#close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /**
   * Returns the time until the session's cookie expires. A cookie that lasts until the browser closes has `false` or
   * nothing as its expiry date, and its session gets the default ttl.
   */
  #ttlMsOf({ cookie }: Partial<SessionData>): number {
    // `touch` does not move the stored date, and `session.save()` passes that date on, even if it lies in the past.
    const hasStoredDate = cookie?.expires && cookie.expires === this.#loaded.get(cookie)?.expires
    if (hasStoredDate && cookie.originalMaxAge && !this.#disableTouch) return cookie.originalMaxAge
    const expiresAt = cookie?.expires ? new Date(cookie.expires).getTime() : NaN
    return Number.isNaN(expiresAt) ? this.#ttlMs : expiresAt - Date.now()
  }
}

/** The attributes of a cookie, except its expiry date, which every request moves. */
function settingsOf({ originalMaxAge, path, domain, httpOnly, secure, sameSite }: session.Cookie): string {
  return [originalMaxAge, path, domain, httpOnly, secure, sameSite].join('\n')
}

function parse(bytes: Uint8Array): SessionData {
  return parseStoredJson(bytes) as SessionData
}

/** An exception of the callback itself is not passed to the callback again; it is an unhandled rejection. */
function withCallback<T>(work: () => Promise<T>, callback: Callback<T> | undefined): void {
  work().then(
    (value) => callback?.(null, value),
    (error: unknown) =>
      callback ? callback(error) : process.emitWarning(`the session store failed: ${String(error)}`, 'CoppiceWarning'),
  )
}
