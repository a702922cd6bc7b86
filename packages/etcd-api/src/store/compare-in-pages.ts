// Decides the comparisons of a transaction without writes by short queries at one revision, if they cover too many keys
// for one query (PROTOCOL 5 R10).
import { CompareResult, CompareTarget, holdsFor, MAX_QUERY_KEYS, plainRange } from '@coppice/vkv/etcd'
import { QUERY_ETCD_PAGE, QUERY_ETCD_TXN, readTxnResult, someStep } from '@coppice/vkv/etcd'
import type { Compare, KeyRange, RequestOp, Revision, StepResult, TxnRequest } from '@coppice/vkv/etcd'
import { comparisonsOf } from './check-txn.ts'
import type { Read } from './pages.ts'

/**
 * Returns a transaction that compares nothing at length, and has the result that `txn` had at `revision`. Returns
 * undefined if one query should run `txn`.
 */
export async function compareInPages(
  read: Read,
  txn: TxnRequest,
): Promise<{ decided: TxnRequest; revision: Revision } | undefined> {
  const { keys, revision } = await countAll(read, comparisonsOf(txn))
  const readsFuture = someStep(txn, ({ requestRange }) => (requestRange?.revision ?? 0) > revision)
  return keys <= MAX_QUERY_KEYS || readsFuture ? undefined : { decided: await decide(read, txn, revision), revision }
}

/** Counting the keys of a range does not visit them. */
export async function countAll(read: Read, ranges: readonly KeyRange[]): Promise<{ keys: number; revision: Revision }> {
  const txn = { compare: [], success: ranges.map(countStep), failure: [] }
  const { body, revision } = await read({ kind: QUERY_ETCD_TXN, txn })
  return { keys: (readTxnResult(body).results as StepResult[]).reduce((sum, { count }) => sum + count, 0), revision }
}

function countStep({ key, rangeEnd }: KeyRange): RequestOp {
  return { requestRange: { ...plainRange(key, rangeEnd), countOnly: true } }
}

/** The other branch stays, because the caller needs the permissions for both. */
async function decide(read: Read, txn: TxnRequest, revision: Revision): Promise<TxnRequest> {
  for (const compare of txn.compare) {
    if (await holdsAt(read, compare, revision)) continue
    const alwaysFalse = { ...compare, target: CompareTarget.VERSION, result: CompareResult.LESS, version: 0 }
    return { ...txn, compare: [alwaysFalse], failure: await stepsAt(read, txn.failure, revision) }
  }
  return { ...txn, compare: [], success: await stepsAt(read, txn.success, revision) }
}

async function stepsAt(read: Read, steps: readonly RequestOp[], revision: Revision): Promise<RequestOp[]> {
  const pinned: RequestOp[] = []
  for (const { requestRange: range, requestTxn } of steps) {
    if (range === undefined) pinned.push({ requestTxn: await decide(read, requestTxn!, revision) })
    else pinned.push({ requestRange: range.revision > 0 ? range : { ...range, revision } })
  }
  return pinned
}

async function holdsAt(read: Read, compare: Compare, revision: Revision): Promise<boolean> {
  let hasKeys = false
  for (let { key } = compare; ;) {
    const { body } = await read({
      kind: QUERY_ETCD_PAGE,
      range: { ...plainRange(key, compare.rangeEnd), revision },
      compare,
    })
    if (body.u8() === 0) return false
    if (body.u8() === 1) hasKeys = true
    if (body.at === body.end) return hasKeys || holdsFor(undefined, compare)
    key = body.bytes()
  }
}
