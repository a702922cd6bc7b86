// Finds the operations that a full quota refuses (PROTOCOL 5 R4). A full quota stops growth, not consumption:
//
// 1. An operation that only adds keys or jobs under the prefix is refused.
// 2. One that also replaces or deletes something there passes, until the use is a tenth above the quota.
// 3. One that lowers the use always passes, and so does the small completion of a job under the prefix.
//
// Both branches of a transaction count, because the one that runs is not known until it is applied.
import type { Asker } from '@coppice/replica'
import { shown } from './access/denials.ts'
import { MAX_DIGITS } from './native/apply-increment.ts'
import { claimedJob, isSmallCompletion, mayGrow } from './native/job-steps.ts'
import type { KeyStore } from './store/key-store.ts'
import { beginsWith } from './table/compare-bytes.ts'
import type { Table } from './table/table.ts'
import { someStep, spanContains, spanOf, type Span } from './wire/etcd/model.ts'
import { OP_ETCD_TXN } from './wire/etcd/requests.ts'
import { OP_COND_PUT, OP_PUT, type ParsedOperation } from './wire/operations/operations.ts'
import { STEP_COMPLETE, STEP_ENQUEUE, STEP_GET, STEP_PUT, STEP_RETRY } from './wire/operations/step-cursor.ts'
import { OP_TXN, OP_TXN_TIMED } from './wire/operations/txn-operations.ts'
import { eachWrittenKey } from './wire/operations/written-keys.ts'
import { countedBytes, type ListedQuota } from './wire/quotas.ts'

/** The size of a value that is known only once the operation is applied. */
const UNKNOWN = Infinity

/** A put or a deletion that an operation may make. */
interface Write {
  readonly table: Table
  readonly name: Uint8Array
  /** The size of the new value, or undefined for a deletion. */
  readonly bytes: number | undefined
  /** Whether the space that it frees counts. That requires that it happens once, and together with all others that count. */
  readonly frees: boolean
}

/** Returns the error message if a full quota refuses the operation. */
export function quotaRefusal(
  store: KeyStore,
  op: ParsedOperation,
  b: Uint8Array,
  asker: Asker | undefined,
): string | undefined {
  const isTxn = op.kind === OP_TXN || op.kind === OP_TXN_TIMED
  const writes = isTxn ? writesOfTxn(store, op, b) : writesOf(store.keys, op, b)
  const completed = isTxn && isSmallCompletion(op.txn, b) ? claimedJob(op.txn, b) : undefined
  const passed = new Set<ListedQuota>()
  const refuses = (quota: ListedQuota): boolean => {
    if (!passed.has(quota) && !passes(quota, writes, completed)) return true
    passed.add(quota)
    return false
  }
  let full: ListedQuota | undefined
  for (const { name, bytes } of writes)
    if (bytes !== undefined) full ??= store.quotas.fullOneOf(name, 0, name.length, refuses)
  if (full === undefined) return undefined
  // An operation with a used idempotency key writes nothing, and its caller must learn that the key's write was applied.
  // That includes another operation, because a client may have made the write in another form than its first request.
  if (op.onceEnd > op.onceStart && store.once.find(op, b, asker) !== 'new') return undefined
  const what = full.prefix.length === 0 ? 'the group' : `the prefix ${shown(full.prefix)}`
  return `${what} uses ${full.used} bytes, and its quota is ${full.limit}; delete keys, or raise the quota with "coppice quota set"`
}

function passes(
  { prefix, used, limit }: ListedQuota,
  writes: readonly Write[],
  completed: Uint8Array | undefined,
): boolean {
  if (completed !== undefined && beginsWith(completed, 0, completed.length, prefix)) return true
  let growth = 0
  for (const { table, name, bytes, frees } of writes) {
    if (!beginsWith(name, 0, name.length, prefix)) continue
    const handle = table.find(name, 0, name.length)
    if (handle !== 0 && used < limit + limit / 10) return true
    const before = handle === 0 ? 0 : countedBytes(name.length, table.valueLengthOf(handle))
    const change = (bytes === undefined ? 0 : countedBytes(name.length, bytes)) - before
    growth += frees ? change : Math.max(0, change)
  }
  return growth < 0
}

function writesOfTxn({ keys, jobs }: KeyStore, { txn }: ParsedOperation, b: Uint8Array): Write[] {
  const writes: Write[] = []
  for (const branch of ['success', 'failure'] as const) {
    for (const steps = txn.stepsOf(branch); steps.nextOfAny(b);) {
      const { kind } = steps
      if (kind === STEP_GET || kind === STEP_RETRY || (kind === STEP_COMPLETE && branch === 'failure')) continue
      const valueBytes = steps.by === undefined ? steps.valueEnd - steps.valueStart : MAX_DIGITS
      writes.push({
        table: kind < STEP_ENQUEUE ? keys : jobs.payloads,
        name: b.subarray(steps.keyStart, steps.keyEnd),
        bytes: kind === STEP_PUT || kind === STEP_ENQUEUE ? valueBytes : undefined,
        frees: branch === 'success' && (kind < STEP_ENQUEUE || kind === STEP_COMPLETE),
      })
    }
  }
  // Only one branch runs, so the bytes that one frees cannot offset those that the other adds.
  const mayFail = mayGrow(txn.stepsOf('failure'), b)
  return mayFail ? writes.map((write) => ({ ...write, frees: false })) : writes
}

function writesOf(table: Table, op: ParsedOperation, b: Uint8Array): Write[] {
  const writes: Write[] = []
  if (op.kind === OP_ETCD_TXN && op.etcd.kind === OP_ETCD_TXN) {
    const { txn } = op.etcd
    const isFlat = !txn.success.some(({ requestTxn }) => requestTxn)
    const frees = isFlat && !someStep({ ...txn, success: [] }, ({ requestPut }) => requestPut !== undefined)
    someStep(txn, ({ requestPut: put, requestDeleteRange: range }) => {
      const name = put?.key ?? (range && firstKeyIn(table, spanOf(range)))
      const bytes = put && (put.ignoreValue ? UNKNOWN : put.value.length)
      if (name !== undefined) writes.push({ table, name, bytes, frees: frees && put !== undefined })
      return false
    })
  }
  const bytes = op.kind === OP_PUT || op.kind === OP_COND_PUT ? op.nextEnd - op.nextStart : UNKNOWN
  eachWrittenKey(
    op,
    b,
    (start, end) => writes.push({ table, name: b.subarray(start, end), bytes, frees: true }),
    'puts',
  )
  return writes
}

function firstKeyIn(keys: Table, span: Span): Uint8Array | undefined {
  let first: Uint8Array | undefined
  keys.scan(span.start, 0, span.start.length, false, (handle) => {
    first = keys.keyOf(handle)
    return false
  })
  return first !== undefined && spanContains(span, first, 0, first.length) ? first : undefined
}
