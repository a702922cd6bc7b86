// A steady stream of calls, and their latencies.
import { TIMEOUT_MS } from './clusters.ts'

export const PUTS_PER_S = 100
const KEYS = 100

export interface Timed {
  readonly at: number
  readonly ms: number
  readonly ok: boolean
}

/** Starts `perSecond` calls a second, whether or not earlier ones have finished. Returns a function that ends that. */
export function load(perSecond: number, call: (key: string) => Promise<unknown>): () => Promise<Timed[]> {
  const calls: Promise<Timed>[] = []
  const begunAt = performance.now()
  const timer = setInterval(() => {
    const at = performance.now()
    while (calls.length < ((at - begunAt) * perSecond) / 1_000) {
      const timed = call(`key${calls.length % KEYS}`).then(
        () => ({ at, ms: performance.now() - at, ok: true }),
        () => ({ at, ms: TIMEOUT_MS, ok: false }),
      )
      calls.push(timed)
    }
  }, 5).unref()
  return () => {
    clearInterval(timer)
    return Promise.all(calls)
  }
}

export function percentile(calls: readonly Pick<Timed, 'ms'>[], part: number): number {
  return calls.map(({ ms }) => ms).sort((a, b) => a - b)[Math.ceil(part * calls.length) - 1] ?? Number.NaN
}
