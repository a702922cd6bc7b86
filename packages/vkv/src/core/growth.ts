// Estimates what the operations that a full store admits may add to it (PROTOCOL 5 R4). See store/reserve.ts.
import { MAX_STORED_REPLY_BYTES } from '@coppice/protocol'
import type { Asker } from '@coppice/replica'
import type { KeyStore } from './store/key-store.ts'
import { decodeLock } from './store/locks/lock-record.ts'
import type { Growth } from './store/reserve.ts'
import type { Table } from './table/table.ts'
import type { ParsedOperation } from './wire/operations/operations.ts'
import { STEP_CANCEL, STEP_COMPLETE, STEP_DELETE, STEP_GET, type StepCursor } from './wire/operations/step-cursor.ts'
import { OP_TXN, OP_TXN_TIMED } from './wire/operations/txn-operations.ts'

/** About the memory that a row takes beside its name and value. */
const ROW_BYTES = 24
/** The most that the fixed fields of a row take, or those of a step's result. */
const FIELDS_BYTES = 24

/** The size of something that has two rows with its name, such as its own and one in the expiry index. */
const twoRows = (nameBytes: number): number => 2 * (ROW_BYTES + FIELDS_BYTES + nameBytes)

/** For a new cache, or a lease on a key. */
export function cacheGrowth(op: ParsedOperation): Growth {
  return { purpose: 'caches', bytes: twoRows(op.keyEnd - op.keyStart) }
}

export function workerGrowth(op: ParsedOperation): Growth {
  return { purpose: 'workers', bytes: twoRows(op.ownerEnd - op.ownerStart) }
}

/** A renewal can also replace the value of its lock. */
export function renewalGrowth(op: ParsedOperation, b: Uint8Array, { locks: { table } }: KeyStore): Growth | undefined {
  const handle = op.hasNext ? table.find(b, op.keyStart, op.keyEnd) : 0
  if (handle === 0) return undefined
  return { purpose: 'lockValues', bytes: op.nextEnd - op.nextStart - decodeLock(table.valueOf(handle)).value.length }
}

/** For an operation with an idempotency key, which is stored with the reply. */
export function onceGrowth(op: ParsedOperation, b: Uint8Array, store: KeyStore, asker: Asker | undefined): Growth {
  const purpose = 'idempotencyKeys'
  if (store.once.find(op, b, asker) !== 'new') return { purpose, bytes: 0 }
  const recordBytes = twoRows(op.onceEnd - op.onceStart)
  if (op.kind !== OP_TXN && op.kind !== OP_TXN_TIMED)
    return { purpose, bytes: recordBytes - freedBytes(store.keys, b, op.keyStart, op.keyEnd) }
  const ofBranch = (branch: 'success' | 'failure'): number => branchBytes(op.txn.stepsOf(branch), b, store, recordBytes)
  return { purpose, bytes: Math.max(ofBranch('success'), ofBranch('failure')) }
}

function branchBytes(steps: StepCursor, b: Uint8Array, store: KeyStore, recordBytes: number): number {
  let replyBytes = 0
  let writes = 0
  // Only the largest deletion counts, because a step can repeat another.
  let freed = 0
  while (steps.nextOfAny(b)) {
    const { kind, keyStart, keyEnd } = steps
    if (kind === STEP_GET) replyBytes += FIELDS_BYTES + store.valueBytes(b, keyStart, keyEnd)
    else writes++
    const table = kind === STEP_DELETE ? store.keys : store.jobs.payloads
    if (kind === STEP_DELETE || kind === STEP_CANCEL || kind === STEP_COMPLETE)
      freed = Math.max(freed, freedBytes(table, b, keyStart, keyEnd))
  }
  // The reply of a branch that only reads is not stored.
  if (writes === 0) return 0
  // A deletion never pays for the values in the reply, because another operation in flight may delete the same key.
  return Math.max(0, recordBytes + 2 * writes - freed) + Math.min(replyBytes, MAX_STORED_REPLY_BYTES)
}

/** The memory that deleting a key frees. */
function freedBytes(table: Table, b: Uint8Array, keyStart: number, keyEnd: number): number {
  const handle = table.find(b, keyStart, keyEnd)
  if (handle === 0) return 0
  const isInFile = table.referenceOf(handle) !== undefined
  return ROW_BYTES + keyEnd - keyStart + (isInFile ? 0 : table.valueLengthOf(handle))
}
