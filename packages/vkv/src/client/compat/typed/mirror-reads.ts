// The stored forms of a mirror's values. A value counts as read when the program takes it, which may be long after it has
// arrived.
import type { Index, TextPort } from '@coppice/protocol'
import type { Holder, RecentReads, StoredForm } from './recent-reads.js'

export class MirrorReads<V> {
  /** Set once the program has iterated over the values. All then count as read. */
  #isAllRead = false
  readonly #entries = new Map<string, StoredForm & { readonly decoded: V }>()
  /** The values that `get` has returned. A repeated get thus costs one lookup, as in any other mirror. */
  readonly #taken = new Map<string, V>()
  readonly #reads: RecentReads
  readonly #prefix: string
  readonly #text: TextPort
  #isClosed = false
  readonly #holder: Holder = (key) => {
    const name = this.#text.decode(key)
    return name.startsWith(this.#prefix) ? this.#ifRead(name.slice(this.#prefix.length)) : undefined
  }

  /** `prefix` is that of the view. */
  constructor(reads: RecentReads, prefix: string, text: TextPort) {
    this.#reads = reads
    this.#prefix = prefix
    this.#text = text
  }

  get(key: string): V | undefined {
    return this.#taken.get(key) ?? this.#take(key)
  }

  #take(key: string): V | undefined {
    const entry = this.#entries.get(key)
    if (entry !== undefined) this.#taken.set(key, entry.decoded)
    if (this.#isClosed) this.#handOver(key)
    return entry?.decoded
  }

  noteListing(): void {
    if (this.#isAllRead) return
    this.#isAllRead = true
    if (this.#isClosed) this.close()
  }

  set(key: string, decoded: V, value: Uint8Array, version: Index): void {
    this.delete(key)
    this.#entries.set(key, { decoded, value, version })
    if (!this.#isClosed) this.#reads.holders.add(this.#holder)
  }

  delete(key: string): void {
    this.#handOver(key)
    this.#entries.delete(key)
    this.#taken.delete(key)
  }

  close(): void {
    this.#isClosed = true
    this.#reads.holders.delete(this.#holder)
    for (const key of this.#entries.keys()) this.#handOver(key)
  }

  #ifRead(key: string): StoredForm | undefined {
    return this.#isAllRead || this.#taken.has(key) ? this.#entries.get(key) : undefined
  }

  /** The program may still write back a value that the mirror no longer answers for. */
  #handOver(key: string): void {
    const entry = this.#ifRead(key)
    if (entry !== undefined) this.#reads.streamed.add(this.#text.encode(this.#prefix + key), entry)
  }
}
