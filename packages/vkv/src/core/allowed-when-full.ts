// Decides which operations are still accepted while the servers' disks or memory are nearly full: those that remove
// something or keep something alive.
import { OP_DELETE_RANGE } from './wire/delete-range.js'
import { OP_DELETE, OP_COND_PUT, OP_RELEASE, OP_RENEW, type ParsedOperation } from './wire/operations.js'
import { OP_END_SESSION, OP_KEEP_ALIVE } from './wire/session-operations.js'
import { STEP_PUT } from './wire/step-cursor.js'
import { OP_TXN, OP_TXN_TIMED, type ParsedTxn } from './wire/txn-operations.js'

/** Returns whether the operation parsed from `b` is accepted without free space. */
export function allowedWhenFull(op: ParsedOperation, b: Uint8Array): boolean {
  switch (op.kind) {
    case OP_DELETE:
    case OP_DELETE_RANGE:
    case OP_RELEASE:
    case OP_RENEW:
    case OP_KEEP_ALIVE:
    case OP_END_SESSION:
      return true
    case OP_COND_PUT:
      return !op.hasNext
    case OP_TXN:
    case OP_TXN_TIMED:
      return !writes(op.txn, 'success', b) && !writes(op.txn, 'failure', b)
    default:
      return false
  }
}

/** Returns whether the branch contains a put. */
function writes(txn: ParsedTxn, branch: 'success' | 'failure', b: Uint8Array): boolean {
  const steps = txn.stepsOf(branch)
  while (steps.next(b)) if (steps.kind === STEP_PUT) return true
  return false
}
