// The keys that an operation names and may write, whichever branch it takes.
import { OP_INCREMENT } from './increment.js'
import { OP_MERGE } from './merge-operations.js'
import { OP_COND_PUT, OP_DELETE, OP_PUT, type ParsedOperation } from './operations.js'
import type { KeyVisitor } from './revoke-leases.js'
import { STEP_GET } from './step-cursor.js'
import { OP_TXN, OP_TXN_TIMED } from './txn-operations.js'

/** `op` was parsed from `b`. A range deletion names no key. */
export function eachWrittenKey(op: ParsedOperation, b: Uint8Array, visit: KeyVisitor): void {
  switch (op.kind) {
    case OP_PUT:
    case OP_DELETE:
    case OP_COND_PUT:
    case OP_INCREMENT:
      return visit(op.keyStart, op.keyEnd)
    case OP_TXN:
    case OP_TXN_TIMED:
      for (const branch of ['success', 'failure'] as const) {
        const steps = op.txn.stepsOf(branch)
        while (steps.next(b)) if (steps.kind !== STEP_GET) visit(steps.keyStart, steps.keyEnd)
      }
      return
    case OP_MERGE:
      for (const { keyStart, keyEnd } of op.merge.edits) visit(keyStart, keyEnd)
  }
}
