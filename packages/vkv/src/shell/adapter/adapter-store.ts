// A view of the KV store that accepts any key, any time to live and batches of any size. A key that the store would
// reject is replaced by a hashed key. The value of a hashed key starts with a line that holds the original key as JSON,
// so that listings and watches can report the original key.
import { CoppiceError, MAX_VALUE_BYTES, type Index } from '@coppice/protocol'
import { nodeText } from '@coppice/runtime'
import type { Kv } from '../../client/kv/kv.ts'
import type { Watch } from '../../client/kv/watch.ts'
import { bytesCodec } from '../../client/values/codecs.ts'
import { MAX_TXN_PARTS } from '../../core/wire/operations/txn-operations.ts'
import { isHashedKey, keptBeginning, storedKey } from './stored-key.ts'
import { hasExpired, storedTtl } from './stored-ttl.ts'

/** An entry for `AdapterStore.setMany`. */
export interface AdapterEntry {
  readonly key: unknown
  /** A string is stored as UTF-8. */
  readonly value: string | Uint8Array
  /** The time to live in ms, which is adjusted to the store's limits by `storedTtl`. Zero or less deletes the key. */
  readonly ttlMs?: number | undefined
}

/** A change that `AdapterStore.changes` reports. */
export interface AdapterChange {
  /** An expired key is reported as deleted. */
  readonly type: 'put' | 'delete'
  readonly key: string
}

/** One step of a batch. Without a value it deletes the key. */
interface Step {
  readonly key: string
  readonly value?: Uint8Array
  readonly ttl?: number | undefined
}

/** An upper bound of the bytes that a step takes in a transaction besides its key and value. */
const STEP_OVERHEAD_BYTES = 32
const MAX_READS_IN_FLIGHT = 1_000
const NEWLINE = 10
/** Unlike `bytesCodec`, this never returns a Buffer, whose `slice` would share memory. */
const BYTES = { ...bytesCodec, decode: (bytes: Uint8Array) => new Uint8Array(bytes) }

/** A store of byte values under a key prefix. It hides the KV store's limits on keys, ttls and batch sizes. */
export class AdapterStore {
  /** The entries as they are stored. Use it with `key`, `wrap` and `unwrap` for transactions and conditions. */
  readonly kv: Kv<string, Uint8Array>
  readonly #texts: Kv
  readonly #prefix: string

  constructor(kv: Kv, prefix: string) {
    this.#texts = kv.prefix(prefix)
    this.kv = this.#texts.with(BYTES)
    this.#prefix = this.kv.view.prefix
  }

  /** The key in `kv` under which `key` is stored. */
  key(key: unknown): string {
    return storedKey(key, this.#prefix)
  }

  /** The bytes that are stored for this value of `key`. */
  wrap(key: unknown, value: string | Uint8Array): Uint8Array {
    const bytes = typeof value === 'string' ? Buffer.from(value) : value
    if (!(bytes instanceof Uint8Array)) {
      const message = `the value must be a string or a Uint8Array, but its type is ${typeof value}`
      throw new CoppiceError(message, { code: 'INVALID_ARGUMENT', outcome: 'not-applied' })
    }
    if (this.key(key) === String(key)) return bytes
    return Buffer.concat([Buffer.from(`${JSON.stringify(String(key))}\n`), bytes])
  }

  /** The original key and value of an entry of `kv`. */
  unwrap(stored: string, bytes: Uint8Array): { readonly key: string; readonly value: Uint8Array } {
    if (!isHashedKey(stored)) return { key: stored, value: bytes }
    const end = bytes.indexOf(NEWLINE)
    return { key: JSON.parse(nodeText.decode(bytes.subarray(0, end))) as string, value: bytes.slice(end + 1) }
  }

  /** The value of the key, or undefined if it is missing. */
  async get(key: unknown): Promise<Uint8Array | undefined> {
    const stored = this.key(key)
    const bytes = await this.kv.get(stored)
    return bytes && this.unwrap(stored, bytes).value
  }

  /** @internal Like `get`, but decodes the value as UTF-8 without copying it first. */
  getText(key: unknown): Promise<string | undefined> {
    const stored = this.key(key)
    const text = this.#texts.get(stored)
    return isHashedKey(stored) ? text.then((wrapped) => wrapped?.slice(wrapped.indexOf('\n') + 1)) : text
  }

  /** The values in the order of the keys. */
  async getMany(keys: readonly unknown[]): Promise<(Uint8Array | undefined)[]> {
    const stored = keys.map((key) => this.key(key))
    return (await this.kv.getMany(stored)).map((bytes, i) => bytes && this.unwrap(stored[i]!, bytes).value)
  }

  /** Whether each of the keys exists. Their values are not transferred. */
  async hasMany(keys: readonly unknown[]): Promise<boolean[]> {
    const found: boolean[] = []
    for (let at = 0; at < keys.length; at += MAX_READS_IN_FLIGHT) {
      const some = keys.slice(at, at + MAX_READS_IN_FLIGHT)
      found.push(...(await Promise.all(some.map((key) => this.kv.has(this.key(key))))))
    }
    return found
  }

  /** Writes the value. A `ttlMs` of zero or less deletes the key. */
  async set(key: unknown, value: string | Uint8Array, ttlMs?: number): Promise<void> {
    if (hasExpired(ttlMs)) await this.delete(key)
    else await this.kv.put(this.key(key), this.wrap(key, value), { ttl: storedTtl(ttlMs) })
  }

  /**
   * Writes the entries in order. Up to 16,384 entries and 16 MiB are written atomically. A larger list is split into
   * several transactions.
   */
  async setMany(entries: readonly AdapterEntry[]): Promise<void> {
    await this.#commit(
      entries.map(({ key, value, ttlMs }) =>
        hasExpired(ttlMs)
          ? { key: this.key(key) }
          : { key: this.key(key), value: this.wrap(key, value), ttl: storedTtl(ttlMs) },
      ),
    )
  }

  /** Deletes the key, and returns whether it existed. */
  async delete(key: unknown): Promise<boolean> {
    return (await this.kv.delete(this.key(key))).existed
  }

  /**
   * Deletes the keys, and returns for each key whether it existed. A large list is split into several transactions, as
   * in `setMany`.
   */
  deleteMany(keys: readonly unknown[]): Promise<boolean[]> {
    return this.#commit(keys.map((key) => ({ key: this.key(key) })))
  }

  /** The entries whose original keys start with `prefix`, in the order of their stored keys. */
  async *entries(prefix = ''): AsyncGenerator<{ readonly key: string; readonly value: Uint8Array }, void> {
    for await (const { key, value } of this.kv.range({ prefix: keptBeginning(prefix, this.#prefix) })) {
      const entry = this.unwrap(key, value)
      if (entry.key.startsWith(prefix)) yield entry
    }
  }

  /** Like `entries`, but only the keys. Values are read only for hashed keys. */
  async *keys(prefix = '', { reverse = false }: { readonly reverse?: boolean } = {}): AsyncGenerator<string, void> {
    for await (const stored of this.kv.keys({ prefix: keptBeginning(prefix, this.#prefix), reverse })) {
      const key = await this.#originalKey(stored)
      if (key?.startsWith(prefix) === true) yield key
    }
  }

  /** Deletes the entries whose original keys start with `prefix`. */
  async clear(prefix = ''): Promise<void> {
    if (keptBeginning(prefix, this.#prefix) === prefix) return void (await this.kv.deleteRange({ prefix }))
    const keys: string[] = []
    for await (const key of this.keys(prefix)) keys.push(key)
    await this.deleteMany(keys)
  }

  /**
   * Yields the changes that a watch of `kv` reports, with the original keys instead of hashed keys. For a deleted
   * hashed key, the original key is read from the store's history. The iteration therefore fails with COMPACTED if the
   * history no longer reaches back to the deletion.
   */
  async *changes(watch: Watch<string, Uint8Array>): AsyncGenerator<AdapterChange, void> {
    for await (const event of watch) {
      if (event.type === 'sync') continue
      if (event.type === 'put') yield { type: 'put', key: this.unwrap(event.key, event.value).key }
      else {
        const key = await this.#originalKey(event.key, event.version - 1)
        if (key !== undefined) yield { type: 'delete', key }
      }
    }
  }

  async #originalKey(stored: string, at?: Index): Promise<string | undefined> {
    if (!isHashedKey(stored)) return stored
    const bytes = await this.kv.get(stored, { at })
    return bytes && this.unwrap(stored, bytes).key
  }

  /** Returns for each step whether it deleted an existing key. */
  async #commit(steps: readonly Step[]): Promise<boolean[]> {
    const existed: boolean[] = []
    for (const batch of this.#batches(steps)) {
      const txn = this.kv.txn().dynamic()
      for (const { key, value, ttl } of batch) {
        if (value === undefined) txn.delete(key)
        else txn.put(key, value, { ttl })
      }
      const { results } = await txn.commit()
      for (const result of results) existed.push(result !== undefined && 'existed' in result && result.existed)
    }
    return existed
  }

  *#batches(steps: readonly Step[]): Generator<readonly Step[], void> {
    let [start, bytes] = [0, 0]
    for (const [i, { key, value }] of steps.entries()) {
      const size = Buffer.byteLength(this.#prefix + key) + (value?.length ?? 0) + STEP_OVERHEAD_BYTES
      if (i > start && (i - start === MAX_TXN_PARTS || bytes + size > MAX_VALUE_BYTES)) {
        yield steps.slice(start, i)
        ;[start, bytes] = [i, 0]
      }
      bytes += size
    }
    if (start < steps.length) yield steps.slice(start)
  }
}
