// An enqueue can have notes, which are stored with its job: the producer's limit of attempts, and a trace context. Without
// them, it is the step that earlier clients send for the same call. That form identifies a transaction under an
// idempotency key, and is the one that a group logs before vkv/14.
import { Writer } from '@coppice/protocol'
import { STEP_ENQUEUE, STEP_ENQUEUE_WITH } from '../operations/step-cursor.ts'
import { ParsedTxn } from '../operations/txn-operations.ts'

/** The options of an enqueue that has only `ifAbsent`. */
const IF_ABSENT = Uint8Array.of(1, 0, 0, 0, 0, 0)

/** Returns a valid transaction without its notes. The result is `b` itself if it has none. */
export function withoutNotes(b: Uint8Array): Uint8Array {
  const txn = new ParsedTxn()
  if (txn.parse(b, 0, b.length) !== undefined || !txn.hasNotes) return b
  const w = new Writer(b.length)
  let from = 0
  for (const branch of ['success', 'failure'] as const) {
    for (const steps = txn.stepsOf(branch); steps.nextOfAny(b);) {
      const kindAt = steps.keyStart - 3
      if (b[kindAt] !== STEP_ENQUEUE_WITH) continue
      w.rawRange(b, from, kindAt)
      w.u8(steps.ifAbsent ? STEP_ENQUEUE_WITH : STEP_ENQUEUE)
      w.rawRange(b, kindAt + 1, steps.keyEnd + 8)
      if (steps.ifAbsent) w.raw(IF_ABSENT)
      from = steps.valueStart - 4
    }
  }
  w.rawRange(b, from, b.length)
  return w.view()
}
