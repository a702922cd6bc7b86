// Evaluates the comparisons of an etcd transaction.
import { EMPTY_BYTES, type Millis } from '@coppice/protocol'
import type { Job, NamedValue } from '@coppice/replica'
import type { KeyStore } from '../store/key-store.ts'
import type { ValueOrder } from '../store/value-orders.ts'
import { batchesOf, StoredKeyValue } from '../store/stored-value.ts'
import {
  compareKeys,
  CompareResult,
  CompareTarget,
  spanOf,
  type Compare,
  type KeyMeta,
  type KeyValue,
} from '../wire/etcd/model.ts'
import { currentParts } from './parts.ts'
import { keyValueOf, metaOf, type SpanScan, type VisitKey, type VisitRecord } from './views.ts'

/** A query holds this many values from the disk in memory. Further ones are compared in the background. */
export const MAX_QUERY_READS = 16

const MISSING_KEY: KeyValue = {
  key: EMPTY_BYTES,
  value: EMPTY_BYTES,
  createRevision: 0,
  modRevision: 0,
  version: 0,
  lease: 0n,
}

export class Comparisons {
  readonly #store: KeyStore
  readonly #now: Millis | undefined
  readonly #used: ValueOrder[] = []
  #readsLeft = MAX_QUERY_READS

  /** `now` is the log time of a query, and undefined for an entry. */
  constructor(store: KeyStore, now: Millis | undefined) {
    this.#store = store
    this.#now = now
  }

  /** Returns undefined if the query must be repeated. */
  *hold(compare: Compare): Job<boolean | undefined> {
    const result = yield* this.holdIn(currentParts(this.#store, spanOf(compare)), compare)
    return result === 'empty' ? holdsFor(undefined, compare) : result
  }

  /** Like `hold`, for the keys of `parts` instead of the comparison's range. */
  *holdIn(parts: Iterable<SpanScan>, compare: Compare): Job<boolean | 'empty' | undefined> {
    const { values } = this.#store.keys
    const now = this.#now
    let isEmpty = true
    let known: ValueOrder | undefined
    for (const part of parts) {
      const { holds, count, cold } = compareInMemory(this.#store, part, compare)
      if (!holds) return false
      isEmpty &&= count === 0
      let unknown = cold
      if (now !== undefined && known === undefined && cold.length <= this.#readsLeft) {
        this.#readsLeft -= cold.length
        if (!cold.every((each) => accepts(compare, compareKeys(values!.job.read(each), compare.value)))) return false
        unknown = []
      } else if (now !== undefined && known === undefined) {
        known = this.#store.searches.beginQuery(now).valueOrders.of(values!, compare.value, now)
        if (known !== undefined) this.#used.push(known)
        if (known?.advance() === true) return this.#repeat()
      }
      if (unknown.length > 0 && !(yield* this.#holdFor(unknown, compare, known))) return false
      yield
    }
    if (known?.advance() === true) return this.#repeat()
    return isEmpty ? 'empty' : true
  }

  /** Compares values of the value files, except those that are left to `background`. */
  *#holdFor(cold: readonly NamedValue[], compare: Compare, background: ValueOrder | undefined): Job<boolean> {
    const { keys, searches } = this.#store
    const orders = (background ?? searches.valueOrders.find(compare.value))?.orders
    const unknown: NamedValue[] = []
    for (const value of cold) {
      const order = orders?.get(value.address)
      if (background !== undefined && value.address < background.end && !background.orders.has(value.address))
        background.want(value)
      else if (order === undefined) unknown.push(value)
      else if (!accepts(compare, order)) return false
    }
    const operand = isOrdering(compare) ? undefined : compare.value
    for (const batch of batchesOf(unknown.map((value) => ({ ...value, operand })))) {
      const loaded = yield* keys.values!.job.load(batch)
      if (!loaded.every((value) => accepts(compare, compareKeys(value, compare.value)))) return false
    }
    return true
  }

  #repeat(): undefined {
    for (const known of this.#used) known.askedAt = this.#now!
    this.#store.searches.isQueued = true
    return undefined
  }
}

/** Compares the keys for which that needs no value from the value files, and returns the values of the others. */
export function compareInMemory(
  store: KeyStore,
  part: SpanScan,
  compare: Compare,
): { holds: boolean; count: number; cold: NamedValue[] } {
  const found = { holds: true, count: 0, cold: [] as NamedValue[] }
  const onKey: VisitKey = (kv) => {
    found.count++
    if (needsDisk(kv, compare)) found.cold.push(kv.stored.reference)
    else found.holds = holdsFor(kv, compare)
    return found.holds
  }
  const onRecord: VisitRecord = (handle, b, start, end) => {
    const order =
      compare.target === CompareTarget.VALUE
        ? orderOfValue(store, handle, compare)
        : orderOfMeta(metaOf(store, handle, b, start, end), compare)
    if (order === undefined) return onKey(keyValueOf(store, handle, b.subarray(start, end)))
    found.count++
    found.holds = accepts(compare, order)
    return found.holds
  }
  part.scan(onKey, onRecord)
  return found
}

export function isOrdering({ result }: Compare): boolean {
  return result === CompareResult.GREATER || result === CompareResult.LESS
}

/** Whether the comparison must read the key's value. A different checksum decides a test for equality. */
export function needsDisk(kv: KeyValue | undefined, compare: Compare): kv is StoredKeyValue {
  if (compare.target !== CompareTarget.VALUE || !(kv instanceof StoredKeyValue)) return false
  return isOrdering(compare) || kv.stored.mayEqual(compare.value)
}

/** If the key is missing, a comparison of its value fails, and its version, revisions and lease count as 0. */
export function holdsFor(kv: KeyValue | undefined, compare: Compare): boolean {
  return (
    (kv !== undefined || compare.target !== CompareTarget.VALUE) &&
    accepts(compare, orderOf(kv ?? MISSING_KEY, compare))
  )
}

/** `order` is the sign of the key's field minus the operand. */
export function accepts(compare: Compare, order: number): boolean {
  switch (compare.result) {
    case CompareResult.EQUAL:
      return order === 0
    case CompareResult.GREATER:
      return order > 0
    case CompareResult.LESS:
      return order < 0
    default:
      return order !== 0
  }
}

function orderOf(kv: KeyValue, compare: Compare): number {
  if (compare.target !== CompareTarget.VALUE) return orderOfMeta(kv, compare)
  return kv.stored === undefined || needsDisk(kv, compare) ? compareKeys(kv.value, compare.value) : 1
}

/** Returns undefined if the length of a value in the value files does not decide the comparison. */
function orderOfValue({ keys }: KeyStore, handle: number, compare: Compare): number | undefined {
  if (!isOrdering(compare) && keys.valueLengthOf(handle) !== compare.value.length) return 1
  return keys.namedValueOf(handle) === undefined ? compareKeys(keys.valueOf(handle), compare.value) : undefined
}

function orderOfMeta(kv: KeyMeta, compare: Compare): number {
  switch (compare.target) {
    case CompareTarget.VERSION:
      return kv.version - compare.version
    case CompareTarget.CREATE:
      return kv.createRevision - compare.createRevision
    case CompareTarget.MOD:
      return kv.modRevision - compare.modRevision
    default:
      return Number(kv.lease - compare.lease)
  }
}
