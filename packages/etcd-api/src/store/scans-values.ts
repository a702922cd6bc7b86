// Recognizes the writes that may read many values. The primary holds such a write until it has loaded them, and with it the
// later writes of its session (PROTOCOL 7 V3).
import { CompareTarget, limitOf, SortTarget } from '@coppice/vkv/etcd'
import type { RequestOp, TxnRequest } from '@coppice/vkv/etcd'

const FEW_VALUES = 16

export function scansValues(txn: TxnRequest): boolean {
  return mostValuesOf(txn) > FEW_VALUES
}

function mostValuesOf({ compare, success, failure }: TxnRequest): number {
  let most = 0
  for (const { target, rangeEnd } of compare) if (target === CompareTarget.VALUE) most += mostKeysUpTo(rangeEnd)
  for (const step of success) most += mostValuesOfStep(step)
  for (const step of failure) most += mostValuesOfStep(step)
  return most
}

function mostValuesOfStep({
  requestRange: range,
  requestPut: put,
  requestDeleteRange: remove,
  requestTxn,
}: RequestOp): number {
  if (put !== undefined) return put.prevKv || put.ignoreValue ? 1 : 0
  if (remove !== undefined) return remove.prevKv ? mostKeysUpTo(remove.rangeEnd) : 0
  if (range === undefined) return requestTxn === undefined ? 0 : mostValuesOf(requestTxn)
  if (range.sortTarget === SortTarget.VALUE) return mostKeysUpTo(range.rangeEnd)
  if (range.keysOnly || range.countOnly) return 0
  return Math.min(mostKeysUpTo(range.rangeEnd), limitOf(range))
}

function mostKeysUpTo(rangeEnd: Uint8Array): number {
  return rangeEnd.length === 0 ? 1 : Infinity
}
