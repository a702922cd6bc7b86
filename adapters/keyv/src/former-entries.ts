// Decides to whom the entries of earlier releases belong. Their keys are ambiguous: `users:7` may be the key `7` of the
// namespace `users`, or a key of a Keyv that had no prefix. It belongs to `users` if that namespace is known to exist.
import type { AdapterStore } from '@coppice/vkv/adapter'
import { MARKERS, NO_NAMESPACE, prefixOf, type Layout } from './layout.ts'
import { hasKeyWith, markerOf } from './markers.ts'

const MAX_CACHED_PREFIXES = 1_000
/** The search for a key without a colon takes one request for each namespace. */
const MAX_SKIPPED_NAMESPACES = 32

/** The namespaces that this process has given to an adapter, each after that adapter's prefix in the store. */
const inThisProcess = new Set<string>()
/** Further namespaces are known only by their markers. */
const MAX_IN_THIS_PROCESS = 10_000

export class FormerEntries {
  readonly #store: AdapterStore
  readonly #layout: Layout
  /** By prefix: whether it may hold former entries of this namespace. False is final. */
  readonly #hasKeysByPrefix = new Map<string, Promise<boolean> | false>()

  constructor(store: AdapterStore, layout: Layout) {
    this.#store = store
    this.#layout = layout
    // An adapter also has no namespace until Keyv sets one.
    if (layout.prefix !== NO_NAMESPACE && inThisProcess.size < MAX_IN_THIS_PROCESS)
      inThisProcess.add(store.kv.view.prefix + layout.prefix)
  }

  /** Whether the key is known, without a request, to have no former entry. That is the usual case. */
  isSettled(key: string): boolean {
    return this.#layout.former(key).every((former) => this.#hasKeysByPrefix.get(this.#prefixOf(former)) === false)
  }

  /** For each key, those of its former keys that may hold an entry of this namespace. */
  async keysOf(keys: readonly string[]): Promise<(readonly string[])[]> {
    const candidates = keys.map((key) => (this.isSettled(key) ? [] : this.#layout.former(key)))
    const prefixes = [...new Set(candidates.flat().map((former) => this.#prefixOf(former)))]
    if (prefixes.length === 0) return candidates
    const verdicts = await Promise.all(prefixes.map((prefix) => this.isOwn(prefix)))
    const own = new Set(prefixes.filter((_, i) => verdicts[i]))
    return candidates.map((each) => each.filter((former) => own.has(this.#prefixOf(former))))
  }

  /** Whether the stored keys with this prefix are former entries of this namespace. */
  async isOwn(prefix: string): Promise<boolean> {
    // The keys are checked before the markers, because a namespace's first key is written after its marker.
    const mayBeOwn = !inThisProcess.has(this.#store.kv.view.prefix + prefix) && (await this.#hasKeys(prefix))
    const markers = [
      markerOf('exists', prefix),
      ...new Set([markerOf('new', prefix), markerOf('new', prefixOf(prefix))]),
      markerOf('cleared', this.#layout.prefix),
    ]
    if (mayBeOwn && !(await this.#store.hasMany(markers)).includes(true)) return true
    this.#hasKeysByPrefix.set(prefix, false)
    return false
  }

  /** Hides all former entries from this namespace. Those of an unknown owner cannot be deleted. */
  async clear(): Promise<void> {
    const { prefix, formerPrefix } = this.#layout
    if (prefix !== NO_NAMESPACE) {
      if (formerPrefix === undefined || !(await this.isOwn(formerPrefix))) return
      await this.#store.clear(formerPrefix)
    }
    await this.#store.set(markerOf('cleared', prefix), '')
  }

  #prefixOf(former: string): string {
    const { formerPrefix } = this.#layout
    return formerPrefix !== undefined && former.startsWith(formerPrefix) ? formerPrefix : prefixOf(former)
  }

  #hasKeys(prefix: string): Promise<boolean> | false {
    if (this.#hasKeysByPrefix.size > MAX_CACHED_PREFIXES) this.#hasKeysByPrefix.clear()
    return this.#hasKeysByPrefix.getOrInsertComputed(prefix, () => {
      const search = prefix === NO_NAMESPACE ? this.#mayHaveKeyWithoutColon() : hasKeyWith(this.#store, prefix)
      return search.catch((error: unknown) => {
        this.#hasKeysByPrefix.delete(prefix)
        throw error
      })
    })
  }

  async #mayHaveKeyWithoutColon(): Promise<boolean> {
    let start = ''
    for (let skipped = 0; skipped < MAX_SKIPPED_NAMESPACES; skipped++) {
      const [key] = await Array.fromAsync(this.#store.kv.keys({ prefix: '', start, limit: 1 }))
      if (key === undefined) return false
      if (!key.includes(':')) return true
      // A semicolon follows the colon in the order of keys.
      start = key.startsWith(MARKERS) ? '%>' : `${key.slice(0, key.indexOf(':'))};`
    }
    return true
  }
}
