// Lists the keys that an operation may write. For a transaction, the keys of both branches are included.
import { OP_EXPIRE } from './expire.ts'
import { OP_INCREMENT } from './increment.ts'
import { OP_MERGE } from './merge-operations.ts'
import { OP_COND_PUT, OP_DELETE, OP_PUT, type ParsedOperation, type ParsedWrite } from './operations.ts'
import type { KeyVisitor } from './revoke-leases.ts'
import { STEP_GET, STEP_PUT } from './step-cursor.ts'
import { OP_TXN, OP_TXN_TIMED } from './txn-operations.ts'

/**
 * Visits each key that the operation may write. `op` was parsed from `b`. A range deletion lists no individual keys, so
 * nothing is visited for it. With `only`, the keys that it cannot give a new value are left out.
 */
export function eachWrittenKey(
  op: ParsedWrite | ParsedOperation,
  b: Uint8Array,
  visit: KeyVisitor,
  only?: 'puts',
): void {
  switch (op.kind) {
    case OP_DELETE:
    case OP_EXPIRE:
    case OP_COND_PUT:
      if (only === undefined || (op.kind === OP_COND_PUT && op.hasNext)) visit(op.keyStart, op.keyEnd)
      return
    case OP_PUT:
    case OP_INCREMENT:
      return visit(op.keyStart, op.keyEnd)
    case OP_TXN:
    case OP_TXN_TIMED:
      for (const branch of ['success', 'failure'] as const) {
        const steps = op.txn.stepsOf(branch)
        while (steps.next(b))
          if (only === undefined ? steps.kind !== STEP_GET : steps.kind === STEP_PUT)
            visit(steps.keyStart, steps.keyEnd)
      }
      return
    case OP_MERGE:
      if ('merge' in op) for (const { keyStart, keyEnd } of op.merge.edits) visit(keyStart, keyEnd)
  }
}
