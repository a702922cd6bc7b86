// Runs a transaction as one operation, or as one query if the transaction contains no writes. If a result is very
// large, the state machine returns only the revision at which to read it. The gateway then reads that result page by
// page.
import { comparatorOf, mayWrite, OP_ETCD_TXN, plainRange, QUERY_ETCD_PAGE, QUERY_ETCD_TXN } from '@coppice/vkv/etcd'
import { readStepResult, readTxnResult, RESULT_RANGE, RESULT_TXN, someStep } from '@coppice/vkv/etcd'
import type { EtcdReply, EtcdRequest, KeyValue, RangeRequest, RequestOp, Revision } from '@coppice/vkv/etcd'
import type { StepResult, TxnRequest, TxnResult } from '@coppice/vkv/etcd'
import { checkTxn } from './check-txn.js'
import type { Store } from './store.js'

export interface TxnOutcome {
  /** The revision of the store after the transaction. */
  readonly revision: Revision
  readonly result: TxnResult
}

export async function runTxn(store: Store, txn: TxnRequest): Promise<TxnOutcome> {
  checkTxn(txn)
  let reply: EtcdReply
  if (mayWrite(txn)) {
    const readsPast = someStep(txn, ({ requestRange }) => requestRange !== undefined && requestRange.revision > 0)
    reply = await store.write({ kind: OP_ETCD_TXN, txn, floor: readsPast ? (await store.status()).oldest : 0 })
  } else reply = await store.read({ kind: QUERY_ETCD_TXN, txn })
  const result = readTxnResult(reply.body)
  if (hasDeferred(result)) await readDeferred(store, txn, result)
  return { revision: reply.revision, result }
}

/** Runs a single range, put or delete. The result includes the store's revision after that step. */
export async function runStep(store: Store, step: RequestOp): Promise<StepResult> {
  const { result } = await runTxn(store, { compare: [], success: [step], failure: [] })
  return result.results[0] as StepResult
}

function hasDeferred({ results }: TxnResult): boolean {
  return results.some((each) => (each.kind === RESULT_TXN ? hasDeferred(each) : each.deferredAt !== 0))
}

async function readDeferred(store: Store, txn: TxnRequest, { succeeded, results }: TxnResult): Promise<void> {
  for (const [i, step] of (succeeded ? txn.success : txn.failure).entries()) {
    const result = results[i]!
    if (result.kind === RESULT_TXN) await readDeferred(store, step.requestTxn!, result)
    else if (result.deferredAt !== 0) {
      const deletion = step.requestDeleteRange
      const range = step.requestRange ?? plainRange(deletion!.key, deletion!.rangeEnd)
      results[i] = { ...result, ...(await readRange(store, { ...range, revision: result.deferredAt })) }
    }
  }
}

async function readRange(store: Store, range: RangeRequest): Promise<Pick<StepResult, 'kvs' | 'more' | 'count'>> {
  const read = (request: EtcdRequest): Promise<EtcdReply> => store.read(request)
  const counting = { ...range, countOnly: true, keysOnly: true, limit: 1 }
  const { count } = readStepResult((await read({ kind: QUERY_ETCD_PAGE, range: counting })).body, RESULT_RANGE)
  if (range.countOnly) return { kvs: [], more: false, count }
  const comparator = comparatorOf(range)
  const limit = range.limit > 0 ? range.limit : Infinity
  const kvs: KeyValue[] = []
  // A sorted range needs all keys with their values, because any key may sort first. An unsorted range needs one key
  // beyond the limit, to find out whether there are more.
  const wanted = comparator === undefined ? { limit: range.limit > 0 ? limit + 1 : 0 } : { limit: 0, keysOnly: false }
  for await (const page of readPages(read, { ...range, ...wanted })) {
    for (const kv of page) kvs.push(kv)
    if (comparator === undefined && kvs.length > limit) break
  }
  if (comparator !== undefined) kvs.sort(comparator)
  const more = kvs.splice(limit).length > 0
  return { kvs: range.keysOnly ? kvs.map((kv) => ({ ...kv, value: new Uint8Array(0) })) : kvs, more, count }
}

/** Yields the keys of a range in key order, one reply at a time. `range.revision` must be set. */
export async function* readPages(
  read: (request: EtcdRequest) => Promise<EtcdReply>,
  range: RangeRequest,
): AsyncGenerator<readonly KeyValue[]> {
  for (let { key } = range; ;) {
    const { kvs, more } = readStepResult(
      (await read({ kind: QUERY_ETCD_PAGE, range: { ...range, key } })).body,
      RESULT_RANGE,
    )
    yield kvs
    if (!more || range.rangeEnd.length === 0) return
    key = Buffer.concat([kvs.at(-1)!.key, Uint8Array.of(0)])
  }
}
