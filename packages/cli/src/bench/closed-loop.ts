// The closed loop: a fixed number of callers, each of which starts its next operation as soon as the previous one
// completes.
import { setTimeout as sleep } from 'node:timers/promises'
import { perform, settled } from './perform.ts'
import type { Bench } from './perform.ts'
import type { Store } from './store.ts'

/** The pause after a failure, which keeps a store that fails immediately from starving the event loop. */
const PAUSE_MS = 1

/** Runs the callers until the measurement window ends. Resolves when each caller's last operation has completed. */
export async function closedLoop(bench: Bench, callers: number): Promise<void> {
  const { stores } = bench
  await Promise.all(Array.from({ length: callers }, (_, n) => caller(bench, stores[n % stores.length]!)))
}

async function caller(bench: Bench, store: Store): Promise<void> {
  const { workload, recorder, now } = bench
  const { until } = recorder.window
  let startedAt = now()
  while (startedAt < until) {
    const kind = workload.next()
    const { place } = workload
    try {
      const answer = await perform(store, kind, workload.key)
      startedAt = settled(bench, kind, place, startedAt, answer)
    } catch (error) {
      recorder.failed(error, now())
      await sleep(PAUSE_MS)
      startedAt = now()
    }
  }
}
