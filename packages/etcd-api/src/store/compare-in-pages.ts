// Decides the comparisons of a transaction without writes by short queries at one revision, if they cover too many keys
// for one query (PROTOCOL 5 R10).
import { CompareResult, CompareTarget, holdsFor, ListForm, MAX_QUERY_KEYS, plainRange } from '@coppice/vkv/etcd'
import { QUERY_ETCD_TXN, readTxnResult, someStep } from '@coppice/vkv/etcd'
import type { Compare, KeyRange, RequestOp, Revision, StepResult, TxnRequest, TxnResult } from '@coppice/vkv/etcd'
import { comparisonsOf } from './check-txn.js'
import { keysIn, readPage, readPages, type Read } from './pages.js'

/** The query that compares a page may visit each key twice. */
const KEYS_PER_PAGE = MAX_QUERY_KEYS / 2
/** Many comparisons fail at their first key, such as the test for an empty prefix. */
const KEYS_OF_FIRST_PAGE = 16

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
  let isEmpty = true
  let isCurrent = true
  for (let key: Uint8Array | undefined = compare.key; key !== undefined;) {
    const options = {
      revision,
      keysOnly: true,
      countOnly: true,
      limit: isEmpty ? KEYS_OF_FIRST_PAGE : KEYS_PER_PAGE,
      form: ListForm.SIZE,
    }
    const page = await readPage(read, { ...plainRange(key, compare.rangeEnd), ...options })
    const part = { ...compare, key, rangeEnd: page.next ?? compare.rangeEnd }
    key = page.next
    if (keysIn(page) === 0) continue
    isEmpty = false
    const now: boolean | undefined = isCurrent ? await holdsNow(read, part, revision) : undefined
    isCurrent = now !== undefined
    if (!(now ?? (await heldAt(read, part, revision, keysIn(page))))) return false
  }
  return !isEmpty || holdsFor(undefined, compare)
}

/** Returns undefined if the store has changed since `revision`. */
async function holdsNow(read: Read, compare: Compare, revision: Revision): Promise<boolean | undefined> {
  const reply = await read({ kind: QUERY_ETCD_TXN, txn: { compare: [compare], success: [], failure: [] } })
  return reply.revision === revision ? readTxnResult(reply.body).succeeded : undefined
}

/** The range had `keys` keys at `revision`. Unless it has changed since, the replica compares it, which copies nothing. */
async function heldAt(read: Read, compare: Compare, revision: Revision, keys: number): Promise<boolean> {
  const unwritten = { ...compare, target: CompareTarget.MOD, result: CompareResult.LESS, modRevision: revision + 1 }
  const success = [countStep(compare), { requestTxn: { compare: [compare], success: [], failure: [] } }]
  const { body } = await read({ kind: QUERY_ETCD_TXN, txn: { compare: [unwritten], success, failure: [] } })
  const [counted, compared] = readTxnResult(body).results as [StepResult?, TxnResult?]
  if (counted?.count === keys) return compared!.succeeded
  const keysOnly = compare.target !== CompareTarget.VALUE
  for await (const { kvs } of readPages(read, { ...plainRange(compare.key, compare.rangeEnd), revision, keysOnly }))
    if (!kvs.every((kv) => holdsFor(kv, compare))) return false
  return true
}
