// Tells the primary which large values to load before it logs an operation of either API (PROTOCOL 7 V3).
import type { ValueBatch } from '@coppice/replica'
import { valuesOfEtcdTxn } from './etcd/needed-values.ts'
import { decidingValues, returnedValues } from './native/needed-values.ts'
import type { KeyStore } from './store/key-store.ts'
import { batchesOf } from './store/stored-value.ts'
import { OP_ETCD_TXN } from './wire/etcd/requests.ts'
import { ParsedOperation } from './wire/operations/operations.ts'

/** No result refers to this object, so all stores can share it. */
const op = new ParsedOperation()

/** See `ValueTable.neededBy`. */
export function valuesNeededBy(
  store: KeyStore,
  b: Uint8Array,
  start: number,
  end: number,
  isNext = false,
): Iterable<ValueBatch> | undefined {
  if (op.parse(b, start, end) !== undefined) return undefined
  if (op.kind === OP_ETCD_TXN && op.etcd.kind === OP_ETCD_TXN) return valuesOfEtcdTxn(op.etcd.txn, store, isNext)
  const deciding = decidingValues(op, b, store, isNext)
  const returned = returnedValues(op, b, store, isNext)
  if (deciding.length + returned.length === 0) return undefined
  // A repeated operation only gets its stored reply.
  if (store.once.isRepetition(op, b)) return undefined
  const distinct = new Map([...deciding, ...returned].map((value) => [value.address, value]))
  return batchesOf([...distinct.values()]).map((values) => ({ values, isScan: false }))
}
