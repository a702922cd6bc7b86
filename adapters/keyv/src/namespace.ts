// The entries of one namespace. An entry is read from its former key until a write moves it.
import type { AdapterEntry, AdapterStore } from '@coppice/vkv/adapter'
import { FormerEntries } from './former-entries.ts'
import { NO_NAMESPACE, prefixOf, type Layout } from './layout.ts'
import { Markers } from './markers.ts'

const DELETES_PER_BATCH = 1_000

export class Namespace {
  readonly #store: AdapterStore
  readonly #layout: Layout
  readonly #former: FormerEntries
  readonly #markers: Markers
  /** Resolves when all writes so far have been sent. It is undefined if none is waiting. */
  #unsent: Promise<void> | undefined

  constructor(store: AdapterStore, layout: Layout) {
    this.#store = store
    this.#layout = layout
    this.#former = new FormerEntries(store, layout)
    this.#markers = new Markers(store, layout)
  }

  /** Whether a call on this key is a single request, which can be sent at once. That is the usual case. */
  isDirect(key: string): boolean {
    return this.#unsent === undefined && this.#former.isSettled(key)
  }

  /** Reads only the key's present place. */
  getPresent(key: string): Promise<string | undefined> {
    return this.#store.getText(this.#layout.stored(key))
  }

  async get(key: string): Promise<string | undefined> {
    if (this.#unsent !== undefined) await this.#unsent
    const text = await this.getPresent(key)
    if (text !== undefined || this.#former.isSettled(key)) return text
    const former = await this.#former.keysOf([key])
    // Read the present key again, because the entry may have moved meanwhile.
    return former[0]!.length > 0 ? (await this.#getMany([key], former))[0] : undefined
  }

  async getMany(keys: readonly string[]): Promise<(string | undefined)[]> {
    await this.#unsent
    return this.#getMany(keys, await this.#former.keysOf(keys))
  }

  async hasMany(keys: readonly string[]): Promise<boolean[]> {
    await this.#unsent
    return this.#eachKey(keys, await this.#former.keysOf(keys), (stored) => this.#store.hasMany(stored))
  }

  async setMany(entries: readonly (AdapterEntry & { readonly key: string })[]): Promise<void> {
    const [first] = entries
    if (first === undefined) return
    if (entries.length === 1 && this.#markers.outlive(first.ttlMs) && this.isDirect(first.key))
      return this.#store.set(this.#layout.stored(first.key), first.value, first.ttlMs)
    const keys = entries.map(({ key }) => key)
    const longestMs = entries.reduce((longest, { ttlMs }) => Math.max(longest, ttlMs ?? Infinity), 0)
    const search = Promise.all([this.#former.keysOf(keys), this.#markers.extend(longestMs)])
    await this.#inOrder(search, ([former]) => {
      const writes = entries.flatMap((entry, i) => [
        { ...entry, key: this.#layout.stored(entry.key) },
        // Delete the former entry. Otherwise its value would reappear when the new one expires.
        ...former[i]!.map((key) => ({ key, value: '', ttlMs: 0 })),
      ])
      return this.#store.setMany(writes)
    })
  }

  /** Returns for each key whether it existed. */
  deleteMany(keys: readonly string[]): Promise<boolean[]> {
    return this.#inOrder(this.#former.keysOf(keys), (former) =>
      this.#eachKey(keys, former, (stored) => this.#store.deleteMany(stored)),
    )
  }

  async clear(): Promise<void> {
    const { prefix } = this.#layout
    await this.#inOrder(Promise.resolve(), () => this.#store.clear(prefix))
    if (prefix === NO_NAMESPACE) await this.#deleteKeysWithoutColon()
    await this.#former.clear()
  }

  async *entries(): AsyncGenerator<[key: string, value: string], void> {
    const { prefix, formerPrefix, listed } = this.#layout
    if (formerPrefix !== undefined && (await this.#former.isOwn(formerPrefix)))
      for await (const { key, value } of this.#store.entries(formerPrefix)) yield [listed(key), textOf(value)]
    for await (const { key, value } of this.#store.entries(prefix === NO_NAMESPACE ? '' : prefix))
      if (prefixOf(key) === prefix) yield [listed(key), textOf(value)]
  }

  /** Sends a write when its search has ended and all earlier writes have been sent, so that it overtakes none. */
  async #inOrder<Found, T>(search: Promise<Found>, send: (found: Found) => Promise<T>): Promise<T> {
    const { promise: sent, resolve } = Promise.withResolvers<void>()
    const earlier = this.#unsent
    this.#unsent = sent
    let writing: Promise<T>
    try {
      await Promise.allSettled([earlier, search])
      writing = send(await search)
    } finally {
      if (this.#unsent === sent) this.#unsent = undefined
      resolve()
    }
    return writing
  }

  async #deleteKeysWithoutColon(): Promise<void> {
    const batch: string[] = []
    for await (const key of this.#store.keys()) {
      if (!key.includes(':')) batch.push(key)
      if (batch.length === DELETES_PER_BATCH) await this.#store.deleteMany(batch.splice(0))
    }
    await this.#store.deleteMany(batch)
  }

  async #getMany(keys: readonly string[], former: FormerKeys): Promise<(string | undefined)[]> {
    const found = await this.#eachKey(keys, former, (stored) => this.#store.getMany(stored))
    return found.map((value) => value && textOf(value))
  }

  /** Runs a batch on the present and the former stored keys, and returns for each key the first result that is not empty. */
  async #eachKey<T>(
    keys: readonly string[],
    former: FormerKeys,
    batch: (stored: string[]) => Promise<T[]>,
  ): Promise<T[]> {
    const stored = keys.map((key, i) => [this.#layout.stored(key), ...former[i]!])
    const results = await batch(stored.flat())
    let end = 0
    return stored.map(({ length }) => {
      end += length
      return results.slice(end - length, end).find(Boolean) ?? results[end - 1]!
    })
  }
}

type FormerKeys = readonly (readonly string[])[]

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString()
}
