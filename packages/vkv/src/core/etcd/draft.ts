// A draft collects the pending writes of a transaction that is being evaluated. Later steps see the store with these
// writes applied. The store itself changes only in `commit`, so a transaction that is rejected halfway changes nothing.
import { Writer, type Index } from '@coppice/protocol'
import type { ChangeSink, Job } from '@coppice/replica'
import type { KeyStore } from '../store/key-store.ts'
import { keysFrom } from '../table/keys-from.ts'
import { countWork } from '../table/work.ts'
import {
  compareKeys,
  spanContains,
  type KeyValue,
  type PutRequest,
  type Revision,
  type Span,
} from '../wire/etcd/model.ts'
import { isReserved } from '../wire/etcd/reserved-keys.ts'
import { KEPT_TTL } from '../wire/operations/step-cursor.ts'
import { currentKey, currentView, scanOverlaid, type SpanView, type VisitKey } from './views.ts'
import { loadValue, StoredKeyValue } from '../store/stored-value.ts'

/** A span stands for the deletion of all keys that it has when the earlier writes have been made. */
type Write = PutRequest | Span

/** The buffer for the key and the value of one put. No job pauses while it uses the buffer, so all can share it. */
const shared = new Writer(4_096)
const MAX_KEPT_BUFFER_BYTES = 1024 * 1024
/** A range delete copies this many keys at a time. */
const DELETE_BATCH_KEYS = 64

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
  }

  /** The revision that the store has after the writes so far. */
  get revision(): Revision {
    const { etcd } = this.#store
    return this.#writes.length === 0 ? etcd.revision : this.#index + etcd.offset
  }

  /** Whether the writes so far may have changed a key of the span. */
  mayHaveChanged(span: Span): boolean {
    countWork((this.#puts.length + this.#deleted.length) >> 2)
    return this.#deleted.length > 0 || this.#puts.some(({ key }) => spanContains(span, key))
  }

  view(span: Span): SpanView {
    const current = currentView(this.#store, span)
    if (!this.mayHaveChanged(span)) return current
    const overrides = this.#puts
      .filter(({ key }) => spanContains(span, key))
      .map((kv) => ({ key: kv.key, read: () => kv }))
    const remaining = { scan: (visit: VisitKey) => current.scan((kv) => this.#isDeleted(kv.key) || visit(kv)) }
    const isNew = ({ key }: { key: Uint8Array }) => this.#isDeleted(key) || currentKey(this.#store, key) === undefined
    const count = (): number => this.#countUndeleted(span) + overrides.filter(isNew).length
    return { scan: (visit) => scanOverlaid(remaining, overrides, visit), count }
  }

  /** Adds a put to the pending writes. Returns the key's state before this put, or undefined if the key was missing. */
  put(put: PutRequest): KeyValue | undefined {
    const { key } = put
    const at = this.#placeOf(key)
    const isRepeated = at < this.#puts.length && compareKeys(this.#puts[at]!.key, key) === 0
    const before = isRepeated ? this.#puts[at] : this.#isDeleted(key) ? undefined : currentKey(this.#store, key)
    const kept = put.ignoreValue ? before : undefined
    this.#writes.push(put)
    const modRevision = this.revision
    const meta = {
      createRevision: before?.createRevision ?? modRevision,
      modRevision,
      version: (before?.version ?? 0) + 1,
      lease: put.ignoreLease ? (before?.lease ?? 0n) : put.lease,
    }
    const after =
      kept instanceof StoredKeyValue
        ? Object.assign(new StoredKeyValue(key, kept.stored), meta)
        : { key, value: (kept ?? put).value, ...meta }
    this.#puts.splice(at, isRepeated ? 1 : 0, after)
    return before
  }

  /** Returns the number of deleted keys. */
  delete(span: Span): number {
    const count = this.view(span).count()
    if (count === 0) return 0
    this.#writes.push(span)
    this.#puts = this.#puts.filter(({ key }) => !spanContains(span, key))
    this.#deleted.push(span)
    return count
  }

  /**
   * Revokes the leases that client caches hold on the written keys, as `CacheLeases.holdUp` does. Returns true if the
   * writes must wait until those leases have ended.
   */
  *isBlocked(changes: ChangeSink): Job<boolean> {
    const { caches, elapsedMs } = this.#store
    if (caches.idle) return false
    let isBlocked = false
    for (const key of this.#writtenKeys()) {
      if (caches.revoke(this.#index, elapsedMs, key, 0, key.length, changes) >= 0) isBlocked = true
      yield
    }
    for (const key of this.#writtenKeys()) {
      if (isBlocked) caches.mark(this.#index, elapsedMs, key, 0, key.length)
      else caches.unmark(this.#index, key, 0, key.length)
      yield
    }
    return isBlocked
  }

  *commit(changes: ChangeSink): Job {
    for (const write of this.#writes) {
      if ('key' in write)
        this.#commitPut(write, write.ignoreValue ? yield* this.#keptValue(write.key) : write.value, changes)
      else if (write.single) this.#remove(write.start, 0, write.start.length, changes)
      else yield* this.#removeRange(write, changes)
      yield
    }
  }

  *#removeRange({ start, end }: Span, changes: ChangeSink): Job {
    const { keys } = this.#store
    const batch = new Writer()
    for (let from = start; ; batch.reset()) {
      // Key i is batch[ends[i], ends[i + 1]).
      const ends = [0]
      keys.scan(from, 0, from.length, from !== start, (handle) => {
        if (end.length > 0 && keys.compareKey(handle, end) >= 0) return false
        keys.writeKey(handle, batch)
        return ends.push(batch.length) <= DELETE_BATCH_KEYS
      })
      for (let i = 1; i < ends.length; i++) {
        this.#remove(batch.buffer, ends[i - 1]!, ends[i]!, changes)
        yield
      }
      if (ends.length <= DELETE_BATCH_KEYS) return
      from = batch.buffer.slice(ends.at(-2), batch.length)
    }
  }

  #remove(b: Uint8Array, start: number, end: number, changes: ChangeSink): void {
    const handle = isReserved(b, start, end) ? 0 : this.#store.keys.find(b, start, end)
    if (handle !== 0) this.#store.remove(handle, this.#index, b, start, end, changes)
  }

  /** A lost value must not prevent the transaction's other writes, some of which have been made already. */
  #keptValue(key: Uint8Array): Job<Uint8Array> {
    const loading = loadValue(currentKey(this.#store, key)!)
    return this.#store.keys.values?.job.orStandIn(loading) ?? loading
  }

  #commitPut(put: PutRequest, value: Uint8Array, changes: ChangeSink): void {
    const store = this.#store
    const { keys, etcd } = store
    const { key, lease, ignoreLease, imported } = put
    const index = this.#index
    const handle = keys.find(key, 0, key.length)
    shared.reset()
    shared.raw(key)
    shared.raw(value)
    const { buffer: b, length: end } = shared
    const session = ignoreLease || lease === 0n ? 0 : etcd.sessionOf(lease)
    store.put(handle, index, b, 0, key.length, key.length, end, ignoreLease ? KEPT_TTL : 0, session, changes)
    if (imported !== undefined) {
      etcd.setRevisions(index, b, 0, key.length, imported.createRevision, imported.version, imported.modRevision)
      store.history.afterPut(b, 0, key.length)
    }
    if (b.length > MAX_KEPT_BUFFER_BYTES) shared.giveAway(4_096)
  }

  /** Yields each key that the writes change, at least once. */
  *#writtenKeys(): Generator<Uint8Array> {
    for (const write of this.#writes) yield* this.#keysOf(write)
  }

  /** The key of a put, or the keys that the store has in a span. */
  #keysOf(write: Write): Iterable<Uint8Array> {
    if ('key' in write) return [write.key]
    if (write.single) return currentKey(this.#store, write.start) === undefined ? [] : [write.start]
    return this.#keysIn(write)
  }

  *#keysIn({ start, end }: Span): Generator<Uint8Array> {
    const { keys } = this.#store
    for (const key of keysFrom(keys, start, (handle) => end.length === 0 || keys.compareKey(handle, end) < 0))
      if (!isReserved(key, 0, key.length)) yield key
  }

  /** Counts the stored keys of a span that lie in no deleted span, without visiting them. */
  #countUndeleted(span: Span): number {
    if (span.single) return this.#isDeleted(span.start) ? 0 : currentView(this.#store, span).count()
    const countOf = (start: Uint8Array, end: Uint8Array): number =>
      currentView(this.#store, { start, end, single: false }).count()
    let { start } = span
    let count = 0
    for (const deleted of this.#deleted.sort((a, b) => compareKeys(a.start, b.start))) {
      if (span.end.length > 0 && compareKeys(deleted.start, span.end) >= 0) break
      if (compareKeys(deleted.start, start) > 0) count += countOf(start, deleted.start)
      const end = deleted.single ? Uint8Array.of(...deleted.start, 0) : deleted.end
      if (end.length === 0) return count
      if (compareKeys(end, start) > 0) start = end
    }
    return count + countOf(start, span.end)
  }

  #isDeleted(key: Uint8Array): boolean {
    countWork(this.#deleted.length >> 2)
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
