// Determines which operation produced the value that each operation observed. If every required value can come from
// only one operation, this needs no search. The source of a read or a comparison is the operation that wrote its value.
// The source of an append is the operation that precedes it in a string that was read.
import { ABSENT, CAS, DEAD, DEAD_OTHER, INITIAL, NONE, READ, makes } from './encode.ts'
import type { Encoded } from './encode.ts'
import { TextChains } from './text-chains.ts'

export interface Sources {
  /** For each operation, its source: the operation that wrote the value it observed, or INITIAL or NONE. */
  readonly of: Int32Array
  /** 1 if the operation must have taken effect, because it completed or because a completed operation depends on it. */
  readonly required: Uint8Array
}

/**
 * Determines for each operation which operation wrote the value that it observed. Returns these sources if they are
 * unique, and undefined if any is ambiguous. If an observed value has no possible writer, returns the offending
 * operations.
 */
export function uniqueSources(h: Encoded): Sources | { readonly offending: readonly number[] } | undefined {
  const writerOf = new Map<number, number>()
  for (let op = 0; op < h.n; op++) {
    const made = makes(h, op)
    if (made < 0 || made === DEAD || made === DEAD_OTHER) continue
    if (writerOf.has(made) || made === ABSENT) return undefined
    writerOf.set(made, op)
  }
  const of = new Int32Array(h.n).fill(NONE)
  if (h.states.appends) {
    const chains = new TextChains(h, writerOf)
    if (!chains.follow()) return undefined
    if (chains.offending !== undefined) return { offending: chains.offending }
    for (const [op, source] of chains.sources) of[op] = source
    for (const [state, op] of chains.makers) writerOf.set(state, op)
  }
  for (let op = 0; op < h.n; op++) {
    if (h.kind[op] !== READ && h.kind[op] !== CAS) continue
    const wants = h.a[op]!
    const source = wants === ABSENT ? INITIAL : writerOf.get(wants)
    if (source !== undefined) of[op] = source
    // The expected value was never written. For an unanswered cas, that only means that the cas did not take effect.
    // For a completed operation, it is a contradiction.
    else if (h.returns[op] !== Infinity) return h.states.appends ? undefined : { offending: [op] }
  }
  return { of, required: requiredOps(h, of) }
}

// Marks the operations that must have taken effect: all completed operations and, transitively, the unanswered
// operations whose values they observed.
function requiredOps(h: Encoded, of: Int32Array): Uint8Array {
  const required = new Uint8Array(h.n)
  const queue: number[] = []
  const need = (op: number): void => {
    if (op < 0 || required[op] === 1) return
    required[op] = 1
    queue.push(op)
  }
  for (let op = 0; op < h.n; op++) if (h.returns[op] !== Infinity) need(op)
  for (let op = queue.pop(); op !== undefined; op = queue.pop()) need(of[op]!)
  return required
}
