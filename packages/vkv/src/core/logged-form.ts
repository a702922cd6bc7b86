// Changes an operation of a queue before the primary logs it, where a refusal would stop the queue (PROTOCOL 9, rules Q4 and
// Q12). All replicas apply the changed form.
import type { KeyStore } from './store/key-store.ts'
import { FREE_ERROR_BYTES } from './store/queues/job-errors.ts'
import { encodeOnce, OP_ONCE } from './wire/operations/idempotency.ts'
import type { ParsedOperation } from './wire/operations/operations.ts'
import { OP_TXN, OP_TXN_TIMED } from './wire/operations/txn-operations.ts'
import { shortened } from './wire/queues/job-names.ts'
import { withoutNotes } from './wire/queues/job-notes.ts'
import { decodeWork, encodeWork, OP_WORK, workReadsTime, type WorkRequest } from './wire/queues/work.ts'

/** Returns undefined if the valid operation in [start, end) is logged as it is. `op` serves to parse it. */
export function loggedFormOf(
  store: KeyStore,
  op: ParsedOperation,
  b: Uint8Array,
  start: number,
  end: number,
  isFull: boolean,
): Uint8Array | undefined {
  const kind = b[start]
  if (kind === OP_WORK && workReadsTime(b, start) && (isFull || store.quotas.all.length > 0))
    return withShortErrors(store, decodeWork(b, start), isFull)
  if (store.jobs.isExtended || (kind !== OP_TXN && kind !== OP_TXN_TIMED && kind !== OP_ONCE)) return undefined
  op.parse(b, start, end)
  if (op.kind !== OP_TXN && op.kind !== OP_TXN_TIMED) return undefined
  if (kind !== OP_ONCE) return op.txn.hasNotes ? withoutNotes(b.subarray(start, end)) : undefined
  const knownAs = op.knownStart < op.innerStart ? withoutNotes(b.subarray(op.knownStart, op.knownEnd)) : undefined
  const once = { key: b.subarray(op.onceStart, op.onceEnd), keepMs: op.keepMs, knownAs }
  const logged = encodeOnce(once, withoutNotes(b.subarray(op.innerStart, end)))
  return logged.length < end - start ? logged : undefined
}

function withShortErrors({ quotas }: KeyStore, request: WorkRequest, isFull: boolean): Uint8Array | undefined {
  const sizes = request.reports.map(({ retry }) => retry?.error.length ?? 0).filter((size) => size > 0)
  const share = Math.floor(Math.max(0, quotas.roomOf(request.queue)) / sizes.length)
  const maxBytes = isFull ? 0 : FREE_ERROR_BYTES + share
  if (sizes.every((size) => size <= maxBytes)) return undefined
  const reports = request.reports.map(({ retry, ...report }) => ({
    ...report,
    retry: retry && { ...retry, error: shortened(retry.error, maxBytes) },
  }))
  return encodeWork({ ...request, reports })
}
