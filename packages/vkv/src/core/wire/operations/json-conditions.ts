// Finds and marks the conditions of an operation that compare JSON (vkv/12). The mark is the bit AS_JSON in the flags of a
// condPut, or in the relation of a transaction's comparison. Without its marks, the operation is the one that earlier
// clients send for the same call, and that form identifies it under an idempotency key.
import { copyOfRange } from '@coppice/protocol'
import { readU16 } from '../operation-parts.ts'
import { OP_COND_PUT, type ParsedWrite } from './operations.ts'
import { AS_JSON, OP_TXN, OP_TXN_TIMED, operandBytes } from './txn-operations.ts'

/** A condition as offsets in the operation's buffer. `start` and `end` enclose the compared value, if it has one. */
export interface ConditionAt {
  readonly markAt: number
  readonly keyStart: number
  readonly keyEnd: number
  readonly start: number
  readonly end: number
}

function conditionsOf(op: ParsedWrite, b: Uint8Array): ConditionAt[] {
  if (op.kind === OP_COND_PUT) {
    const { keyStart, keyEnd, expectedStart: start, expectedEnd: end } = op
    return [{ markAt: op.guardsAt - 2, keyStart, keyEnd, start, end }]
  }
  const conditions: ConditionAt[] = []
  if (op.kind !== OP_TXN && op.kind !== OP_TXN_TIMED) return conditions
  for (let i = 0, at = op.txn.comparisonsAt; i < op.txn.comparisons; i++) {
    const keyEnd = at + 3 + readU16(b, at + 1)
    const end = keyEnd + operandBytes(b[at]!, b, keyEnd)
    conditions.push({ markAt: at, keyStart: at + 3, keyEnd, start: keyEnd + 4, end })
    at = end
  }
  return conditions
}

/** In all functions, `op` is the valid operation that was parsed from `b`. */
export function jsonConditionsOf(op: ParsedWrite, b: Uint8Array): ConditionAt[] {
  return op.comparesJson ? conditionsOf(op, b).filter(({ markAt }) => (b[markAt]! & AS_JSON) !== 0) : []
}

/** Marks the conditions for whose positions `isJson` returns true. They must compare values. */
export function markJsonConditions(op: ParsedWrite, b: Uint8Array, isJson: (position: number) => boolean): void {
  for (const [i, { markAt }] of conditionsOf(op, b).entries()) if (isJson(i)) b[markAt]! |= AS_JSON
}

/** Returns a copy of the operation that an idempotency key precedes, without the marks. */
export function withoutJsonMarks(op: ParsedWrite, b: Uint8Array): Uint8Array {
  const copy = copyOfRange(b, op.innerStart, op.knownEnd)
  for (const { markAt } of jsonConditionsOf(op, b)) copy[markAt - op.innerStart]! &= ~AS_JSON
  return copy
}
