// The markers by which other processes know that the keys with a prefix belong to a namespace. A marker is stored before the
// namespace's first entry, and outlives its last one. It expires if all entries do, because an application may have a
// namespace for each of its users.
import { CoppiceError } from '@coppice/vkv'
import type { AdapterStore } from '@coppice/vkv/adapter'
import { MARKERS, NO_NAMESPACE, type Layout } from './layout.ts'

/** A marker outlives each entry by this much, which covers the time that a write may take. */
const MARGIN_MS = 10 * 60_000
/** An entry with a longer ttl gets a permanent marker. */
const MAX_TTL_MS = 365 * 24 * 3_600_000
const EMPTY = new Uint8Array()

/**
 * - `exists`: a namespace has this prefix.
 * - `new`: the same, and no key had the prefix before.
 * - `cleared`: the namespace with this prefix has no former entries any more.
 */
export function markerOf(kind: 'exists' | 'new' | 'cleared', prefix: string): string {
  return `${MARKERS}${kind}/${prefix}`
}

export async function hasKeyWith(store: AdapterStore, prefix: string): Promise<boolean> {
  for await (const _ of store.keys(prefix)) return true
  return false
}

export class Markers {
  readonly #store: AdapterStore
  readonly #layout: Layout
  /** The time until which the stored markers last, by `Date.now()`. */
  #until = -Infinity
  #storing: Promise<void> | undefined

  constructor(store: AdapterStore, layout: Layout) {
    this.#store = store
    this.#layout = layout
  }

  /** Whether the markers are known to outlive an entry that is written now. */
  outlive(ttlMs: number = Infinity): boolean {
    return this.#until === Infinity || Date.now() + ttlMs + MARGIN_MS <= this.#until
  }

  /** Stores or extends the markers, so that they outlive such an entry. Concurrent writes share one call. */
  async extend(ttlMs: number = Infinity): Promise<void> {
    while (!this.outlive(ttlMs))
      await (this.#storing ??= this.#storeFor(ttlMs).finally(() => (this.#storing = undefined)))
  }

  async #storeFor(ttlMs: number): Promise<void> {
    const { prefix, formerPrefix } = this.#layout
    const startedAt = Date.now()
    const neededMs = ttlMs <= MAX_TTL_MS ? Math.max(0, ttlMs) + 2 * MARGIN_MS : Infinity
    const [ownMs, formerMs] = await Promise.all([
      prefix === NO_NAMESPACE ? undefined : this.#markNew(prefix, neededMs),
      // The namespace `a` may be given the key `b:k`, which the namespace `a:b` must not take for a former entry.
      formerPrefix === undefined ? undefined : this.#markNew(formerPrefix, neededMs),
    ])
    // The entries of earlier releases may be permanent, so this marker is too.
    if (ownMs === undefined) await this.#store.set(markerOf('exists', prefix), EMPTY)
    this.#until = startedAt + Math.min(ownMs ?? Infinity, formerMs ?? Infinity)
  }

  /** Returns the time that the marker `new` has left, or undefined if the prefix may have keys from before it. */
  async #markNew(prefix: string, neededMs: number): Promise<number | undefined> {
    const { kv } = this.#store
    const name = markerOf('new', prefix)
    const key = this.#store.key(name)
    for (;;) {
      const found = await Promise.all([hasKeyWith(this.#store, prefix), kv.getEntry(key)]).catch(unlessUnauthorized)
      if (found === undefined) return undefined
      const [hasKeys, marker] = found
      if (marker === undefined && hasKeys) return undefined
      const leftMs = marker === undefined ? 0 : (marker.ttlMs ?? Infinity)
      if (leftMs >= neededMs) return leftMs
      // The condition keeps this write from shortening a marker that another process has just extended.
      const ttl = neededMs === Infinity ? undefined : Math.ceil(2 * neededMs)
      const { ok } = await kv.put(key, this.#store.wrap(name, EMPTY), { ttl, ifVersion: marker?.version ?? 0 })
      if (ok) return ttl ?? Infinity
    }
  }
}

/** A token without the scope `read` may still write. */
function unlessUnauthorized(error: unknown): undefined {
  if (!(error instanceof CoppiceError && error.code === 'UNAUTHORIZED')) throw error
  return undefined
}
