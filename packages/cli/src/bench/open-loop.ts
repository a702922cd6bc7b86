// The open loop: operations start at scheduled times, whether or not earlier ones have completed, and their latency is
// measured from the scheduled time. A stall of the store therefore affects every operation that should have started
// during it (no coordinated omission).
import { perform, settled } from './perform.ts'
import type { Bench } from './perform.ts'
import type { Random } from './random.ts'
import type { Store } from './store.ts'

/**
 * Scheduled times are rounded up to ticks, which is the resolution of timers. Operations that are due in one tick start
 * together.
 */
export const TICK_MS = 1

export interface OpenLoopOptions {
  /** Operations per second. */
  readonly rate: number
  /** If given, the gaps between operations are exponential, as with independent users. Otherwise they are equal. */
  readonly poisson?: Random | undefined
  /**
   * The maximum number of operations in flight. An operation that becomes due while this limit is reached is counted
   * but not sent.
   */
  readonly maxOutstanding: number
  readonly after: (ms: number, then: () => void) => void
}

/** Resolves when everything that was sent has been answered. */
export function openLoop(bench: Bench, { rate, poisson, maxOutstanding, after }: OpenLoopOptions): Promise<void> {
  const { recorder, stores, now } = bench
  const { from, until } = recorder.window
  const begun = now()
  let exact = 0
  let count = 0
  let outstanding = 0
  const gap = (): number => {
    const mean = 1_000 / rate
    return poisson === undefined ? mean : -Math.log(1 - poisson.fraction()) * mean
  }
  const nextDue = (): number => {
    exact += gap()
    return begun + Math.ceil(exact / TICK_MS) * TICK_MS
  }
  return new Promise((resolve) => {
    const finished = (): void => {
      outstanding--
      if (due >= until && outstanding === 0) resolve()
    }
    const tick = (): void => {
      const at = now()
      for (; due <= at && due < until; due = nextDue()) {
        if (outstanding >= maxOutstanding) {
          if (due >= from) recorder.notSent++
          continue
        }
        if (due >= from) recorder.lateness.record(at - due)
        outstanding++
        void once(bench, stores[count++ % stores.length]!, due).then(finished)
      }
      if (due < until) after(Math.max(due - now(), TICK_MS / 2), tick)
      else if (outstanding === 0) resolve()
    }
    let due = nextDue()
    tick()
  })
}

async function once(bench: Bench, store: Store, intendedAt: number): Promise<void> {
  const { workload, recorder, now } = bench
  const kind = workload.next()
  const { place } = workload
  try {
    settled(bench, kind, place, intendedAt, await perform(store, kind, workload.key))
  } catch (error) {
    recorder.failed(error, now())
  }
}
