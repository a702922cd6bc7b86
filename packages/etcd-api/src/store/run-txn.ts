// Runs a transaction as one operation, or as one query if the transaction contains no writes. If a result is very
// large, the state machine returns only the revision at which to read it, and the gateway reads it page by page. This
// file bounds what one transaction may make the replica scan and produce.
import {
  ListForm,
  mayWrite,
  OP_ETCD_TXN,
  plainRange,
  QUERY_ETCD_TXN,
  readTxnResult,
  RESULT_TXN,
} from '@coppice/vkv/etcd'
import type { EtcdReply, EtcdRequest, KeyRange, RequestOp, Revision } from '@coppice/vkv/etcd'
import type { StepResult, TxnRequest, TxnResult } from '@coppice/vkv/etcd'
import { Code, CompactedRevision, EtcdError, invalidArgument } from '../errors.ts'
import type { Call } from '../services/method.ts'
import { checkTxn, MAX_UNCOUNTED_SCANS, mayCompareInPages, readsPast, scansOf } from './check-txn.ts'
import { compareInPages, countAll } from './compare-in-pages.ts'
import { isKeysByValue } from './keys-by-value.ts'
import { isLostValue } from './pages.ts'
import { readRange, type RangeResult, type ResponseBudget } from './read-range.ts'
import type { Store } from './store.ts'

const MiB = 1024 * 1024
/** The most keys that the ranges and comparisons of a transaction with many of them may cover together. */
const MAX_SCANNED_KEYS = 250_000
/** The largest result of a lone range. gRPC clients accept no message of 2 GiB. */
const MAX_RANGE_BYTES = 2_000 * MiB
/** The limit for a transaction with several large results. */
const MAX_TXN_BYTES = 256 * MiB
/** The memory for the sorted results of all calls of this process. */
const MAX_SORTED_BYTES = 256 * MiB
/** A call may always sort this much, so that large results cannot make a lock or an election fail. */
const SMALL_SORTED_BYTES = 64 * 1024
/** A query begins again if its revision leaves the history while the gateway reads its pages. */
const MAX_READ_ATTEMPTS = 3
const APPLIED = 'the transaction was applied, but '

let sortedBytes = 0

export interface TxnOutcome {
  /** The revision of the store after the transaction. */
  readonly revision: Revision
  readonly result: TxnResult
  /** The keys of the steps whose results were too large for the reply. */
  readonly largeResults: ReadonlyMap<StepResult, RangeResult>
}

/** The caller of a transaction, for which nothing more is read once it has gone. */
type Caller = Pick<Call, 'isCanceled' | 'atEnd'>

export async function runTxn(store: Store, txn: TxnRequest, caller?: Caller): Promise<TxnOutcome> {
  checkTxn(txn)
  const scans = scansOf(txn)
  if (scans.length > MAX_UNCOUNTED_SCANS) await checkScans(store, scans)
  const paged = mayCompareInPages(txn) ? await runInPages(store, txn, caller) : undefined
  if (paged !== undefined) return paged
  const reply = mayWrite(txn)
    ? await store.write(
        { kind: OP_ETCD_TXN, txn, floor: readsPast(txn) ? (await store.status()).oldest : 0 },
        undefined,
        caller,
      )
    : await store.read({ kind: QUERY_ETCD_TXN, txn, form: ListForm.PLAIN }, undefined, caller)
  return completeTxn(store, txn, reply, caller)
}

/** Returns undefined if one query must run the transaction. That needs no history, and may need fewer values. */
async function runInPages(store: Store, txn: TxnRequest, caller?: Caller): Promise<TxnOutcome | undefined> {
  const read = (request: EtcdRequest): Promise<EtcdReply> => store.readList(request, caller)
  try {
    const compared = await compareInPages(read, txn)
    const decided = compared?.decided ?? txn
    const reply = await read({ kind: QUERY_ETCD_TXN, txn: decided, form: ListForm.PLAIN })
    const outcome = await completeTxn(store, decided, reply, caller)
    if (compared === undefined) return outcome
    setRevisions(outcome.result, compared.revision)
    return { ...outcome, revision: compared.revision }
  } catch (error) {
    if (error instanceof CompactedRevision || isLostValue(error)) return undefined
    throw error
  }
}

function setRevisions({ results }: TxnResult, revision: Revision): void {
  for (const result of results) {
    if (result.kind === RESULT_TXN) setRevisions(result, revision)
    else Object.assign(result, { revision })
  }
}

/** Runs a single range, put or delete that returns at most one key. The result has the revision after that step. */
export async function runStep(store: Store, step: RequestOp): Promise<StepResult> {
  return (await firstStepOf(await runTxn(store, loneStep(step))))!
}

/** Returns the result of the first step with its keys, which must be few. Undefined if the branch has no steps. */
export async function firstStepOf({ result, largeResults }: TxnOutcome): Promise<StepResult | undefined> {
  const first = result.results[0] as StepResult | undefined
  const list = first && largeResults.get(first)?.kvs
  if (list !== undefined && 'pages' in list) for await (const page of list.pages()) first!.kvs.push(...page)
  return first
}

export function loneStep(step: RequestOp): TxnRequest {
  return { compare: [], success: [step], failure: [] }
}

/** Decodes the successful reply to a transaction, and measures the results that it has left out. */
export async function completeTxn(
  store: Store,
  txn: TxnRequest,
  reply: EtcdReply,
  caller?: Caller,
  attempt = 1,
): Promise<TxnOutcome> {
  const result = readTxnResult(reply.body)
  const deferred = [...deferredSteps(txn, result)]
  const largeResults = new Map<StepResult, RangeResult>()
  const budget = budgetOf(txn, deferred.length > 1 ? MAX_TXN_BYTES : MAX_RANGE_BYTES)
  const read = (request: EtcdRequest): Promise<EtcdReply> =>
    store.readList(request, caller).catch((error: unknown) => {
      throw isLostValue(error) && mayWrite(txn) ? invalidArgument(APPLIED + error.message) : error
    })
  try {
    for (const [{ requestRange, requestDeleteRange: deletion }, step] of deferred) {
      const range = requestRange ?? plainRange(deletion!.key, deletion!.rangeEnd)
      largeResults.set(step, await readRange(read, { ...range, revision: step.deferredAt }, budget))
    }
  } catch (error) {
    budget.release()
    // The replica can sort keys by their values without holding those.
    const lacksMemory = error instanceof EtcdError && error.code === Code.RESOURCE_EXHAUSTED
    const mayReplicaSort = attempt === 1 && deferred.some(([{ requestRange }]) => isKeysByValue(requestRange))
    const isRepeated = error instanceof CompactedRevision || (lacksMemory && mayReplicaSort)
    if (!isRepeated || mayWrite(txn) || attempt === MAX_READ_ATTEMPTS) throw error
    // Without a form, the query leaves to the gateway only what its reply cannot hold.
    return completeTxn(store, txn, await read({ kind: QUERY_ETCD_TXN, txn }), caller, attempt + 1)
  }
  if (caller === undefined) budget.release()
  else caller.atEnd(budget.release)
  return { revision: reply.revision, result, largeResults }
}

function* deferredSteps(txn: TxnRequest, { succeeded, results }: TxnResult): Generator<[RequestOp, StepResult]> {
  for (const [i, step] of (succeeded ? txn.success : txn.failure).entries()) {
    const result = results[i]!
    if (result.kind === RESULT_TXN) yield* deferredSteps(step.requestTxn!, result)
    else if (result.deferredAt !== 0) yield [step, result]
  }
}

async function checkScans(store: Store, scans: readonly KeyRange[]): Promise<void> {
  const { keys } = await countAll((request) => store.read(request), scans)
  if (keys <= MAX_SCANNED_KEYS) return
  const message = `the ranges of this transaction cover ${keys} keys, which is above the limit of ${MAX_SCANNED_KEYS}`
  throw new EtcdError(Code.RESOURCE_EXHAUSTED, `${message}, so it was not run: read the keys in separate requests`)
}

function budgetOf(txn: TxnRequest, maxBytes: number): ResponseBudget & { readonly release: () => void } {
  let [produced, held] = [0, 0]
  const refuse = (what: string, limit: number): never => {
    const outcome = mayWrite(txn) ? APPLIED : ''
    const message = `${outcome}${what} more than ${limit / MiB} MiB: read the keys in pages, with a limit`
    throw new EtcdError(Code.RESOURCE_EXHAUSTED, message)
  }
  return {
    produce: (bytes) => {
      produced += bytes
      if (produced > maxBytes) refuse('the response would have', maxBytes)
      return produced
    },
    hold: (bytes) => {
      held += bytes
      sortedBytes += bytes
      if (bytes <= 0 || held <= SMALL_SORTED_BYTES || sortedBytes <= MAX_SORTED_BYTES) return
      const what = held > MAX_SORTED_BYTES ? 'the response' : 'this and the other responses of the replica'
      refuse(`sorting ${what} would take`, MAX_SORTED_BYTES)
    },
    release: () => {
      sortedBytes -= held
      held = 0
    },
  }
}
