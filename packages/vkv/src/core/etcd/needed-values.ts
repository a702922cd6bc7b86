// Predicts which values of the value files an etcd transaction reads (PROTOCOL 7 V3). Other entries may precede it, so the
// single values on which its result could depend are named for both branches. Those of its reply are named for the likely one.
import { MAX_ETCD_WRITE_REPLY_BYTES } from '@coppice/protocol'
import type { NamedValue, ValueBatch } from '@coppice/replica'
import type { KeyStore } from '../store/key-store.ts'
import { batchesOf, StoredKeyValue } from '../store/stored-value.ts'
import {
  comparatorOf,
  compareKeys,
  CompareTarget,
  isFiltered,
  limitOf,
  plainRange,
  someStep,
  SortTarget,
  spanContains,
  spanOf,
} from '../wire/etcd/model.ts'
import type { Compare, KeyValue, RangeRequest, RequestOp, TxnRequest } from '../wire/etcd/model.ts'
import { accepts, compareInMemory, holdsFor, isOrdering, MAX_QUERY_READS } from './comparisons.ts'
import { currentParts, partsOf } from './parts.ts'
import { passesFilters } from './key-list.ts'
import { metaOf, scanTable } from './views.ts'

/** Twice the number of large values that fit into a reply. */
const MAX_SORTED_KEYS = 100_000

type Batches<Result = void> = Generator<ValueBatch, Result, void>

/** The stored values and the size of a part of a range's result. */
interface Found {
  readonly stored: NamedValue[]
  bytes: number
}

function addTo(found: Found, kv: KeyValue): void {
  if (kv instanceof StoredKeyValue) found.stored.push(kv.stored.reference)
  found.bytes += kv.key.length + (kv.stored ?? kv.value).length
}

/** Returns undefined for a transaction that reads no value in any state. */
export function valuesOfEtcdTxn(txn: TxnRequest, store: KeyStore, isNext: boolean): Iterable<ValueBatch> | undefined {
  const mayRead = comparesValues(txn) || someStep(txn, readsValues)
  return mayRead ? new Prediction(store, isNext).ofTxn(txn, true) : undefined
}

function comparesValues({ compare }: TxnRequest): boolean {
  return compare.some(({ target }) => target === CompareTarget.VALUE)
}

function readsValues({ requestPut, requestDeleteRange, requestTxn }: RequestOp): boolean {
  if (requestPut !== undefined) return requestPut.prevKv || requestPut.ignoreValue
  return requestTxn === undefined ? (requestDeleteRange?.prevKv ?? true) : comparesValues(requestTxn)
}

class Prediction {
  readonly #store: KeyStore
  /** See `ValueTable.neededBy`. What is unlikely is then impossible. */
  readonly #isNext: boolean
  /** The gateway reads a range that does not fit into the rest of the reply. */
  #replyBytesLeft = MAX_ETCD_WRITE_REPLY_BYTES

  constructor(store: KeyStore, isNext: boolean) {
    this.#store = store
    this.#isNext = isNext
  }

  *ofTxn(txn: TxnRequest, isLikely: boolean): Batches {
    const results: (boolean | undefined)[] = []
    for (const compare of txn.compare) {
      const isRange = compare.rangeEnd.length > 0
      if (isRange && !this.#isNext) yield* this.#lostIn(compare)
      // A range is not worth reading for a comparison that will probably not be reached.
      const isSkipped = (isRange || this.#isNext) && (!isLikely || results.includes(false))
      results.push(isSkipped ? undefined : yield* this.#ofComparison(compare))
    }
    for (const step of txn.success) yield* this.#ofStep(step, isLikely && !results.includes(false))
    for (const step of txn.failure) yield* this.#ofStep(step, isLikely && !results.every(Boolean))
  }

  /** The entries before the transaction may let a comparison reach more of its range than it does now. */
  *#lostIn(compare: Compare): Batches {
    if (compare.target !== CompareTarget.VALUE || !isOrdering(compare)) return
    const span = spanOf(compare)
    const lost = [...this.#store.keys.values!.lost.values()].filter(({ key }) => spanContains(span, key))
    if (lost.length > 0) for (const values of batchesOf(lost)) yield { values, isScan: false }
  }

  /** Returns the likely result, or undefined if it is unknown. */
  *#ofComparison(compare: Compare): Batches<boolean | undefined> {
    const span = spanOf(compare)
    let isEmpty = true
    let isKnown = true
    for (const part of currentParts(this.#store, span)) {
      const { holds, count, cold } = compareInMemory(this.#store, part, compare)
      if (!holds) return false
      isEmpty &&= count === 0
      if (span.single) {
        if (cold.length === 0) break
        yield { values: cold, isScan: false }
        if (this.#isNext) return this.#compareLoaded(cold, compare)
        return isOrdering(compare) ? undefined : accepts(compare, 0)
      }
      for (const values of batchesOf(cold)) {
        yield { values, isScan: true }
        const result = values.length === 0 || this.#compareLoaded(values, compare)
        if (result === false) return false
        isKnown &&= result === true
      }
    }
    return isKnown ? !isEmpty || holdsFor(undefined, compare) : undefined
  }

  /** Keeps the results for the entry, because the values of a range may not stay in memory. */
  #compareLoaded(batch: readonly NamedValue[], compare: Compare): boolean | undefined {
    const { elapsedMs, keys, searches } = this.#store
    const known = searches.beginQuery(elapsedMs).valueOrders.of(keys.values!, compare.value, elapsedMs)
    if (known !== undefined) known.askedAt = elapsedMs
    // An operand that stays in use would collect the results of replaced values for ever.
    if (known !== undefined && known.orders.size > 2 * keys.count) known.orders.clear()
    let holds = true
    let isKnown = true
    for (const { address } of batch) {
      const value = keys.values!.loader.ahead.get(address)
      isKnown &&= value !== undefined
      if (value === undefined) continue
      const order = compareKeys(value, compare.value)
      known?.orders.set(address, order)
      holds &&= accepts(compare, order)
    }
    return holds && !isKnown ? undefined : holds
  }

  *#ofStep(
    { requestRange: range, requestPut: put, requestDeleteRange: remove, requestTxn }: RequestOp,
    isLikely: boolean,
  ): Batches {
    if (this.#isNext && !isLikely) return
    if (requestTxn !== undefined) yield* this.ofTxn(requestTxn, isLikely)
    else if (put?.ignoreValue === true) yield* this.#ofWholeRange(plainRange(put.key))
    else if (put?.prevKv === true && isLikely) yield* this.#ofReply(plainRange(put.key))
    else if (remove?.prevKv === true && isLikely) yield* this.#ofReply(plainRange(remove.key, remove.rangeEnd))
    else if (range !== undefined && !range.countOnly && (range.revision || Infinity) >= this.#store.etcd.revision) {
      if (range.sortTarget === SortTarget.VALUE) yield* this.#ofWholeRange({ ...range, limit: 0 })
      else if (isLikely && !range.keysOnly) yield* this.#ofReply(range)
    }
  }

  *#ofWholeRange(range: RangeRequest): Batches {
    for (const { stored } of this.#scan(range))
      for (const values of batchesOf(stored)) yield { values, isScan: range.rangeEnd.length > 0 }
  }

  *#ofReply(range: RangeRequest): Batches {
    const all: NamedValue[] = []
    let bytesLeft = this.#replyBytesLeft
    const isSorted = range.limit > 0 && comparatorOf(range) !== undefined
    // A few values are not worth a second sort, which every acquisition of an etcd lock would pay for.
    if (isSorted && range.limit <= MAX_QUERY_READS) return
    for (const { stored, bytes } of isSorted ? this.#scanSorted(range) : this.#scan(range)) {
      for (const value of stored) all.push(value)
      bytesLeft -= bytes
      if (bytesLeft < 0) return
      if (range.rangeEnd.length > 0) yield { values: [], isScan: true }
    }
    this.#replyBytesLeft = bytesLeft
    for (const values of batchesOf(all)) yield { values, isScan: false }
  }

  /** Like `#scan`. Any key may sort first, so all parts but the last are empty. */
  *#scanSorted(range: RangeRequest): Generator<Found> {
    let kvs: KeyValue[] = []
    const first = (): KeyValue[] => kvs.sort(comparatorOf(range)).slice(0, range.limit)
    for (const part of currentParts(this.#store, spanOf(range))) {
      part.scan((kv) => !passesFilters(kv, range) || kvs.push(kv) > 0)
      if (kvs.length > 2 * range.limit) kvs = first()
      if (kvs.length > MAX_SORTED_KEYS) return
      yield { stored: [], bytes: 0 }
    }
    const found: Found = { stored: [], bytes: 0 }
    for (const kv of first()) addTo(found, kv)
    yield found
  }

  /** Yields each part of a range's result, in key order. */
  *#scan(range: RangeRequest): Generator<Found> {
    let keysLeft = limitOf(range)
    const { keys } = this.#store
    const hasFilters = isFiltered(range)
    for (const part of partsOf(spanOf(range), keys)) {
      const found: Found = { stored: [], bytes: 0 }
      scanTable(keys, part, (handle, b, start, end) => {
        if (hasFilters && !passesFilters(metaOf(this.#store, handle, b, start, end), range)) return true
        const value = keys.namedValueOf(handle)
        if (value !== undefined) found.stored.push(value)
        found.bytes += end - start + keys.valueLengthOf(handle)
        keysLeft--
        return keysLeft > 0
      })
      yield found
      if (keysLeft === 0) return
    }
  }
}
