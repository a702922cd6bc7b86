// A draft collects the pending writes of a transaction that is being evaluated. Later steps see the store with these
// writes applied. The store itself changes only in `commit`, so a transaction that is rejected halfway changes nothing.
import { Writer, type Index } from '@coppice/protocol'
import type { ChangeSink } from '@coppice/replica'
import type { KeyStore } from '../key-store.js'
import { KEPT_TTL } from '../wire/step-cursor.js'
import { compareKeys, spanContains, type KeyValue, type PutRequest, type Revision, type Span } from './model.js'
import { currentKey, currentView, scanOverlaid, scanTable, type SpanView, type VisitKey } from './views.js'

/** A pending write, as offsets into the shared buffer. The value of a put directly follows its key. */
interface Write {
  readonly start: number
  readonly keyEnd: number
  readonly end: number
  /** Undefined for a delete. */
  readonly put: PutRequest | undefined
}

/**
 * The buffer for the keys and values of pending writes. Transactions are applied synchronously, so they can all share
 * it.
 */
const shared = new Writer(4_096)
const MAX_KEPT_BUFFER_BYTES = 1024 * 1024

export class Draft {
  readonly #store: KeyStore
  readonly #index: Index
  readonly #writes: Write[] = []
  /** The keys that were put and not deleted afterwards, in key order. */
  #puts: KeyValue[] = []
  readonly #deleted: Span[] = []

  /** `index` is the index of the log entry that contains the transaction. */
  constructor(store: KeyStore, index: Index) {
    this.#store = store
    this.#index = index
    shared.reset()
  }

  /** The revision that the store has after the writes so far. */
  get revision(): Revision {
    const { etcd } = this.#store
    return this.#writes.length === 0 ? etcd.revision : this.#index + etcd.offset
  }

  /** Whether the writes so far may have changed a key of the span. */
  mayHaveChanged(span: Span): boolean {
    return this.#deleted.length > 0 || this.#puts.some(({ key }) => spanContains(span, key))
  }

  view(span: Span): SpanView {
    const current = currentView(this.#store, span)
    if (!this.mayHaveChanged(span)) return current
    const overrides = this.#puts
      .filter(({ key }) => spanContains(span, key))
      .map((kv) => ({ key: kv.key, read: () => kv }))
    const remaining = { scan: (visit: VisitKey) => current.scan((kv) => this.#isDeleted(kv.key) || visit(kv)) }
    const count = (): number => {
      if (this.#deleted.length > 0) return this.#keysIn(span).length
      return current.count() + overrides.filter(({ key }) => currentKey(this.#store, key) === undefined).length
    }
    return { scan: (visit) => scanOverlaid(remaining, overrides, visit), count }
  }

  /** Adds a put to the pending writes. Returns the key's state before this put, or undefined if the key was missing. */
  put(put: PutRequest): KeyValue | undefined {
    const { key } = put
    const at = this.#placeOf(key)
    const isRepeated = at < this.#puts.length && compareKeys(this.#puts[at]!.key, key) === 0
    const before = isRepeated ? this.#puts[at] : this.#isDeleted(key) ? undefined : currentKey(this.#store, key)
    const value = put.ignoreValue && before !== undefined ? before.value : put.value
    this.#add(key, value, put)
    const modRevision = this.revision
    this.#puts.splice(at, isRepeated ? 1 : 0, {
      key,
      value,
      createRevision: before?.createRevision ?? modRevision,
      modRevision,
      version: (before?.version ?? 0) + 1,
      lease: put.ignoreLease ? (before?.lease ?? 0n) : put.lease,
    })
    return before
  }

  /** Returns the number of deleted keys. */
  delete(span: Span): number {
    const keys = this.#keysIn(span)
    if (keys.length === 0) return 0
    for (const key of keys) this.#add(key, undefined, undefined)
    this.#puts = this.#puts.filter(({ key }) => !spanContains(span, key))
    this.#deleted.push(span)
    return keys.length
  }

  /**
   * Revokes the leases that client caches hold on the written keys. Returns true if the writes must wait until those
   * leases have ended.
   */
  isBlocked(changes: ChangeSink): boolean {
    const { caches, elapsedMs } = this.#store
    if (caches.idle) return false
    const each = (visit: (start: number, end: number) => void): void => {
      for (const { start, keyEnd } of this.#writes) visit(start, keyEnd)
    }
    return caches.holdUp(this.#index, elapsedMs, shared.buffer, each, changes) >= 0
  }

  commit(changes: ChangeSink): void {
    const store = this.#store
    const { keys, etcd } = store
    const index = this.#index
    const b = shared.buffer
    for (const { start, keyEnd, end, put } of this.#writes) {
      const handle = keys.find(b, start, keyEnd)
      if (put === undefined) {
        store.remove(handle, index, b, start, keyEnd, changes)
        continue
      }
      const { lease, ignoreLease, imported } = put
      const session = ignoreLease || lease === 0n ? 0 : etcd.sessionOf(lease)
      store.put(handle, index, b, start, keyEnd, keyEnd, end, ignoreLease ? KEPT_TTL : 0, session, changes)
      if (imported !== undefined)
        etcd.setRevisions(index, b, start, keyEnd, imported.createRevision, imported.version, imported.modRevision)
    }
    if (b.length > MAX_KEPT_BUFFER_BYTES) shared.giveAway(4_096)
  }

  #add(key: Uint8Array, value: Uint8Array | undefined, put: PutRequest | undefined): void {
    const start = shared.length
    shared.raw(key)
    if (value !== undefined) shared.raw(value)
    this.#writes.push({ start, keyEnd: start + key.length, end: shared.length, put })
  }

  /** Returns the keys that exist in the span, in key order. */
  #keysIn(span: Span): Uint8Array[] {
    const found: Uint8Array[] = []
    scanTable(this.#store.keys, span, (_, key) => this.#isDeleted(key) || found.push(key) > 0)
    const stored = found.length
    for (const { key } of this.#puts)
      if (spanContains(span, key) && (this.#isDeleted(key) || currentKey(this.#store, key) === undefined))
        found.push(key)
    return found.length === stored ? found : found.sort(compareKeys)
  }

  #isDeleted(key: Uint8Array): boolean {
    return this.#deleted.some((span) => spanContains(span, key))
  }

  #placeOf(key: Uint8Array): number {
    let low = 0
    let high = this.#puts.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (compareKeys(this.#puts[middle]!.key, key) < 0) low = middle + 1
      else high = middle
    }
    return low
  }
}
