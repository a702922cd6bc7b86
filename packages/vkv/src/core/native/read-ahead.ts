// Finds the values that a transaction or a merge may read from the disk (PROTOCOL 7 V3). Neither can be paused while it is
// decided, so its values are read beforehand.
import { MAX_STORED_REPLY_BYTES, readU32 } from '@coppice/protocol'
import type { ValueRef } from '@coppice/replica'
import type { Table } from '../table/table.js'
import { OP_MERGE } from '../wire/merge-operations.js'
import { readU16 } from '../wire/operation-parts.js'
import type { ParsedOperation } from '../wire/operations.js'
import { STEP_GET } from '../wire/step-cursor.js'
import { OP_TXN, OP_TXN_TIMED, operandBytes, VALUE_EQUAL, VALUE_NOT_EQUAL } from '../wire/txn-operations.js'

/** An operation that reads no more values than this needs no pause. */
const MAX_READS_AT_ONCE = 8

/** Returns undefined if the operation reads few values. */
export function valuesToReadAhead(op: ParsedOperation, b: Uint8Array, keys: Table): ValueRef[] | undefined {
  const isTxn = op.kind === OP_TXN || op.kind === OP_TXN_TIMED
  if (!isTxn && op.kind !== OP_MERGE) return undefined
  const keyCount = isTxn ? op.txn.comparisons + op.txn.success + op.txn.failure : op.merge.edits.length
  if (keyCount <= MAX_READS_AT_ONCE) return undefined
  const found = isTxn
    ? [...comparedValues(op, b, keys), ...returnedValues(op, b, keys)]
    : op.merge.edits.flatMap(({ keyStart, keyEnd }) => storedAt(keys, b, keyStart, keyEnd) ?? [])
  return found.length > MAX_READS_AT_ONCE ? found : undefined
}

function* comparedValues({ txn }: ParsedOperation, b: Uint8Array, keys: Table): Generator<ValueRef> {
  for (let i = 0, at = txn.comparisonsAt; i < txn.comparisons; i++) {
    const relation = b[at]!
    const operand = at + 3 + readU16(b, at + 1)
    const value = (relation === VALUE_EQUAL || relation === VALUE_NOT_EQUAL) && storedAt(keys, b, at + 3, operand)
    if (value && value.length === readU32(b, operand) && keys.values!.matches(value, b, operand + 4)) yield value
    at = operand + operandBytes(relation, b, operand)
  }
}

/** A reply needs its values at once only if an idempotency key stores it. */
function* returnedValues(
  { txn, onceStart, onceEnd }: ParsedOperation,
  b: Uint8Array,
  keys: Table,
): Generator<ValueRef> {
  if (onceEnd <= onceStart) return
  for (const branch of ['success', 'failure'] as const) {
    let bytes = 0
    for (const steps = txn.stepsOf(branch); steps.next(b);) {
      const value = steps.kind === STEP_GET && storedAt(keys, b, steps.keyStart, steps.keyEnd)
      if (value && (bytes += value.length) <= MAX_STORED_REPLY_BYTES) yield value
    }
  }
}

function storedAt(keys: Table, b: Uint8Array, start: number, end: number): ValueRef | undefined {
  const handle = keys.find(b, start, end)
  return handle === 0 ? undefined : keys.referenceOf(handle)
}
