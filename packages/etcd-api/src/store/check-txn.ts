// The checks that etcd makes on a transaction before it runs. They cover both branches, so a request is
// valid or invalid regardless of the data.
import { MAX_ETCD_TXN_PARTS, MAX_VALUE_BYTES } from '@coppice/protocol'
import { compareKeys, type KeyRange, type PutRequest, type RequestOp, type TxnRequest } from '@coppice/vkv/etcd'
import { invalidArgument, keyNotFound, requestTooLarge } from '../errors.js'
import { asBuffer } from '../schema/fields.js'

/** Throws the error that etcd returns for an invalid transaction. */
export function checkTxn(txn: TxnRequest): void {
  const parts = checkParts(txn)
  if (parts > MAX_ETCD_TXN_PARTS) throw invalidArgument('etcdserver: too many operations in txn request')
  for (const branch of [txn.success, txn.failure])
    if (branch.length > 1 || branch[0]?.requestTxn !== undefined) checkOverlaps(branch)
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
  const steps = [requestRange, requestPut, requestDeleteRange, requestTxn].filter((each) => each !== undefined).length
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
