// A refutation that needs no search, based on two rules. First, an observed value must have been written by an
// operation that was invoked before the observing operation returned. Second, the value must not have been certainly
// overwritten before the observing operation was invoked.
import { ABSENT } from './states.ts'
import { CAS, READ, makes } from './encode.ts'
import { Windows, firstAbove } from './windows.ts'
import type { Encoded } from './encode.ts'

interface Makers {
  /**
   * The invocation lines of the operations that write a value, in ascending order. `latestTo[i]` is the latest response
   * among the operations that were invoked up to `calls[i]`.
   */
  readonly calls: number[]
  readonly latestTo: number[]
}

/**
 * Finds an operation that observed a value which cannot have been current at that time. `alone` is true if no operation
 * writes that value at all. Histories with appends are not checked.
 */
export function foundUnmade(h: Encoded): { readonly op: number; readonly alone: boolean } | undefined {
  if (h.states.appends) return undefined
  const makersByState = new Map<number, Makers>([[ABSENT, { calls: [-1], latestTo: [-1] }]])
  for (const event of h.events) {
    const op = event >> 1
    const state = makes(h, op)
    if ((event & 1) === 1 || h.kind[op] === READ || state < 0) continue
    let makers = makersByState.get(state)
    if (makers === undefined) makersByState.set(state, (makers = { calls: [], latestTo: [] }))
    makers.calls.push(h.calls[op]!)
    makers.latestTo.push(Math.max(makers.latestTo.at(-1) ?? -1, h.returns[op]!))
  }
  const windows = new Windows(h)
  for (let op = 0; op < h.n; op++) {
    if ((h.kind[op] !== READ && h.kind[op] !== CAS) || h.returns[op] === Infinity) continue
    const state = h.a[op]!
    const makers = makersByState.get(state)
    const latest = makers?.latestTo[firstAbove(makers.calls, h.returns[op]!) - 1]
    if (latest === undefined || windows.endOf(state, latest) < h.calls[op]!) {
      return { op, alone: makers === undefined }
    }
  }
  return undefined
}
