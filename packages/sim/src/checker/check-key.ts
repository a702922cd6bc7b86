// Checks the history of one key. If the writer of every observed value is known, a polynomial-time check is used.
// Otherwise a linearization is searched for.
import { checkBlocks } from './blocks.ts'
import { encode } from './encode.ts'
import type { Encoded } from './encode.ts'
import { search } from './search.ts'
import type { Budget } from './search.ts'
import { uniqueSources } from './sources.ts'
import { foundUnmade } from './unmade.ts'
import { findWitness } from './witness.ts'
import type { Operation } from './history.ts'

export type KeyResult =
  | { readonly verdict: 'ok' | 'unknown' }
  | {
      readonly verdict: 'illegal'
      /** Operations that contradict each other; empty when the search gives no such hint. */
      readonly among: readonly Operation[]
      /** The history is known to be consistent before this line, so the contradiction cannot end earlier. */
      readonly notBefore: number
    }

/** Checks the operations of one key. */
export function checkKey(own: readonly Operation[], budget: Budget): KeyResult {
  const h = encode(own)
  const known = bySources(h)
  if (known === 'ok') return { verdict: 'ok' }
  if (known !== undefined) return { verdict: 'illegal', among: known.map((op) => h.operations[op]!), notBefore: 0 }
  const unmade = foundUnmade(h)
  if (unmade !== undefined) {
    const among = unmade.alone ? [h.operations[unmade.op]!] : []
    return { verdict: 'illegal', among, notBefore: h.calls[unmade.op]! }
  }
  const result = search(h, budget)
  if (result.verdict !== 'illegal') return { verdict: result.verdict }
  return { verdict: 'illegal', among: [], notBefore: h.returns[result.stuckAt]! }
}

// Returns the operations that contradict each other, 'ok', or undefined if this method cannot decide.
function bySources(h: Encoded): 'ok' | readonly number[] | undefined {
  const sources = uniqueSources(h)
  if (sources === undefined) return undefined
  if ('offending' in sources) return sources.offending
  const result = checkBlocks(h, sources)
  if ('offending' in result) return result.offending
  return !h.hasDiffers || findWitness(h, result.blocks, result.following) ? 'ok' : undefined
}
