// The checks that etcd makes on a transaction before it runs. They cover both branches, so a request is
// valid or invalid regardless of the data. Also what a transaction's form says about its cost.
import { MAX_ETCD_TXN_PARTS, MAX_VALUE_BYTES } from '@coppice/protocol'
import { comparatorOf, compareKeys, isFiltered, mayWrite, someStep } from '@coppice/vkv/etcd'
import type { Compare, KeyRange, PutRequest, RangeRequest, RequestOp, TxnRequest } from '@coppice/vkv/etcd'
import { invalidArgument, keyNotFound, requestTooLarge } from '../errors.ts'
import { asBuffer } from '../schema/fields.ts'

/** Throws the error that etcd returns for an invalid transaction. */
export function checkTxn(txn: TxnRequest): void {
  const parts = checkParts(txn)
  if (parts > MAX_ETCD_TXN_PARTS) throw invalidArgument('etcdserver: too many operations in txn request')
  for (const branch of [txn.success, txn.failure])
    if (branch.length > 1 || branch[0]?.requestTxn !== undefined) checkOverlaps(branch)
}

/** A transaction with up to this many scans costs no more than a few lists, and runs without a count of its keys. */
export const MAX_UNCOUNTED_SCANS = 4

/** Returns the ranges whose keys the transaction may visit one by one, in either branch. */
export function scansOf({ compare, success, failure }: TxnRequest, scans: KeyRange[] = []): KeyRange[] {
  for (const each of compare) if (each.rangeEnd.length > 0) scans.push(each)
  for (const steps of [success, failure])
    for (const { requestRange, requestTxn } of steps) {
      if (requestTxn !== undefined) scansOf(requestTxn, scans)
      else if (requestRange !== undefined && isScan(requestRange)) scans.push(requestRange)
    }
  return scans
}

/** A limit up to this number makes a range in key order cheap, however many keys it covers. */
const MAX_CHEAP_LIMIT = 100

function isScan(range: RangeRequest): boolean {
  if (range.rangeEnd.length === 0 || range.countOnly) return false
  return range.limit <= 0 || range.limit > MAX_CHEAP_LIMIT || isFiltered(range) || comparatorOf(range) !== undefined
}

/** Returns all comparisons, including the nested ones of either branch. */
export function comparisonsOf({ compare, success, failure }: TxnRequest): Compare[] {
  const nested = [...success, ...failure].flatMap(({ requestTxn }) => (requestTxn ? comparisonsOf(requestTxn) : []))
  return [...compare, ...nested]
}

/** Whether the transaction has no writes, and compares a range. */
export function mayCompareInPages(txn: TxnRequest): boolean {
  return !mayWrite(txn) && comparisonsOf(txn).some(({ rangeEnd }) => rangeEnd.length > 0)
}

export function readsPast(txn: TxnRequest): boolean {
  return someStep(txn, ({ requestRange }) => requestRange !== undefined && requestRange.revision > 0)
}

export function maySort(txn: TxnRequest): boolean {
  return someStep(txn, ({ requestRange }) => requestRange !== undefined && comparatorOf(requestRange) !== undefined)
}

/** Whether the gateway may have to ask the group something before it sends the transaction. */
export function needsPreparation(txn: TxnRequest): boolean {
  if (txn.compare.length + txn.failure.length === 0 && txn.success.length === 1 && !txn.success[0]!.requestTxn)
    return false
  return readsPast(txn) || scansOf(txn).length > MAX_UNCOUNTED_SCANS || mayCompareInPages(txn)
}

/** Whether the response can contain more than one or two keys. */
export function mayReturnManyKeys(txn: TxnRequest): boolean {
  let results = 0
  return someStep(txn, ({ requestRange, requestPut, requestDeleteRange }) => {
    const range = requestRange ?? (requestDeleteRange?.prevKv === true ? requestDeleteRange : undefined)
    if (range === undefined ? requestPut?.prevKv !== true : requestRange?.countOnly === true) return false
    return ++results > 2 || (range !== undefined && range.rangeEnd.length > 0)
  })
}

/** Whether the response can contain a value, which may be far larger than the request. */
export function mayReturnValue(txn: TxnRequest): boolean {
  return someStep(txn, returnsValue)
}

function returnsValue({ requestRange, requestPut, requestDeleteRange }: RequestOp): boolean {
  return requestRange !== undefined || (requestPut ?? requestDeleteRange)?.prevKv === true
}

/** Returns the number of comparisons and steps. */
function checkParts({ compare, success, failure }: TxnRequest): number {
  let parts = compare.length
  for (const each of compare) checkKey(each)
  for (const step of success) parts += checkStep(step)
  for (const step of failure) parts += checkStep(step)
  return parts
}

function checkStep({ requestRange, requestPut, requestDeleteRange, requestTxn }: RequestOp): number {
  const steps = +!!requestRange + +!!requestPut + +!!requestDeleteRange + +!!requestTxn
  if (steps === 0) throw keyNotFound()
  if (steps > 1) throw invalidArgument('a step of a transaction must hold exactly one request')
  if (requestTxn !== undefined) return 1 + checkParts(requestTxn)
  checkKey((requestRange ?? requestPut ?? requestDeleteRange)!)
  if (requestPut !== undefined) checkPut(requestPut)
  return 1
}

function checkKey({ key }: Pick<KeyRange, 'key'>): void {
  if (key.length === 0) throw invalidArgument('etcdserver: key is not provided')
}

function checkPut({ value, lease, ignoreValue, ignoreLease }: PutRequest): void {
  if (ignoreValue && value.length > 0) throw invalidArgument('etcdserver: value is provided')
  if (ignoreLease && lease !== 0n) throw invalidArgument('etcdserver: lease is provided')
  if (value.length > MAX_VALUE_BYTES) throw requestTooLarge(`the value exceeds the limit of ${MAX_VALUE_BYTES} bytes`)
}

interface Writes {
  /** The keys that the steps may put. The map is keyed by each key's bytes, read as a Latin-1 string. */
  readonly puts: Map<string, Uint8Array>
  readonly deletes: KeyRange[]
}

/**
 * Rejects a branch that puts a key twice, or puts a key that it also deletes. Like etcd, this check misses two cases: a
 * delete without an upper bound, and a nested delete that follows a nested put. In those cases the steps simply run in
 * order.
 */
function checkOverlaps(steps: readonly RequestOp[]): Writes {
  const puts = new Map<string, Uint8Array>()
  const deletes: KeyRange[] = steps.flatMap(({ requestDeleteRange }) => requestDeleteRange ?? [])
  const addPut = (name: string, key: Uint8Array): void => {
    if (puts.has(name) || deletes.some((range) => covers(range, key)))
      throw invalidArgument('etcdserver: duplicate key given in txn request')
    puts.set(name, key)
  }
  for (const { requestTxn } of steps) {
    if (requestTxn === undefined) continue
    const success = checkOverlaps(requestTxn.success)
    const failure = checkOverlaps(requestTxn.failure)
    // Only one of the two branches runs, so they may write the same keys.
    for (const [name, key] of new Map([...success.puts, ...failure.puts])) addPut(name, key)
    deletes.push(...success.deletes, ...failure.deletes)
  }
  for (const { requestPut } of steps)
    if (requestPut !== undefined) addPut(asBuffer(requestPut.key).toString('latin1'), requestPut.key)
  return { puts, deletes }
}

function covers({ key: start, rangeEnd: end }: KeyRange, key: Uint8Array): boolean {
  const order = compareKeys(key, start)
  return end.length === 0 ? order === 0 : order >= 0 && compareKeys(key, end) < 0
}
