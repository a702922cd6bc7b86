// Evaluates the comparisons of an etcd transaction.
import { EMPTY_BYTES, type Millis } from '@coppice/protocol'
import type { Job } from '@coppice/replica'
import type { KeyStore } from '../store/key-store.js'
import type { ValueOrder } from '../store/value-orders.js'
import { StoredKeyValue } from '../store/stored-value.js'
import { compareKeys, CompareResult, CompareTarget, spanOf, type Compare, type KeyValue } from '../wire/etcd/model.js'
import { currentParts } from './parts.js'

/** A query waits for this many values from the disk. Further ones are read in the background. */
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
    const { values } = this.#store.keys
    const span = spanOf(compare)
    let holds: boolean | undefined
    let known: ValueOrder | undefined
    for (const part of currentParts(this.#store, span)) {
      const cold: StoredKeyValue[] = []
      part.scan((kv) => (needsDisk(kv, compare) ? cold.push(kv) > 0 : (holds = satisfies(kv, compare))))
      const isFew = cold.length <= this.#readsLeft
      for (const kv of holds === false ? [] : cold) {
        if (this.#now !== undefined && known === undefined && !(isFew && this.#readsLeft-- > 0)) {
          known = this.#store.searches.beginQuery(this.#now).valueOrders.of(values!, compare.value, this.#now)
          if (known !== undefined) this.#used.push(known)
          if (known?.advance() === true) return this.#repeat()
        }
        const { reference } = kv.stored
        if (known !== undefined && reference.address < known.end && !known.orders.has(reference.address))
          known.want(reference)
        else if (!(holds = satisfies(kv, compare, known?.orders.get(reference.address)))) return false
        yield
      }
      if (holds === false) return false
      yield
    }
    return known?.advance() === true ? this.#repeat() : (holds ?? holdsFor(undefined, compare))
  }

  #repeat(): undefined {
    for (const known of this.#used) known.askedAt = this.#now!
    this.#store.searches.isQueued = true
    return undefined
  }
}

/** Whether the comparison must read the key's value. A different checksum decides a test for equality. */
function needsDisk(kv: KeyValue, { target, result, value }: Compare): kv is StoredKeyValue {
  if (target !== CompareTarget.VALUE || !(kv instanceof StoredKeyValue)) return false
  return result === CompareResult.GREATER || result === CompareResult.LESS || kv.stored.mayEqual(value)
}

/** If the key is missing, a comparison of its value fails, and its version, revisions and lease count as 0. */
export function holdsFor(kv: KeyValue | undefined, compare: Compare): boolean {
  return (kv !== undefined || compare.target !== CompareTarget.VALUE) && satisfies(kv ?? MISSING_KEY, compare)
}

function satisfies(kv: KeyValue, compare: Compare, order = orderOf(kv, compare)): boolean {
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
  switch (compare.target) {
    case CompareTarget.VERSION:
      return kv.version - compare.version
    case CompareTarget.CREATE:
      return kv.createRevision - compare.createRevision
    case CompareTarget.MOD:
      return kv.modRevision - compare.modRevision
    case CompareTarget.VALUE:
      return kv.stored === undefined || needsDisk(kv, compare) ? compareKeys(kv.value, compare.value) : 1
    default:
      return Number(kv.lease - compare.lease)
  }
}
