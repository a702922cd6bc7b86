// Wakes a waiter for a lock or an election when keys of a range change. The subscription behind it survives failovers,
// and ends when the token is revoked.
import { whenAborted, CompactedError, type Index } from '@coppice/protocol'
import type { KeyRange } from '@coppice/vkv/etcd'
import type { Store } from './store.ts'

/** Resolves when a key of the range may have changed in entry `from` or later. Rejects when `signal` aborts. */
export async function nextChange(
  store: Store,
  { key, rangeEnd }: KeyRange,
  from: Index,
  signal: AbortSignal,
): Promise<void> {
  const filter = { key, rangeEnd, prevKv: false, noPut: false, noDelete: false, compactedAt: 0 }
  let resume: (() => void) | undefined
  const subscription = store.events.subscribe(filter, from, () => resume?.(), { isAdmitted: true })
  const stopListening = whenAborted(signal, () => resume?.())
  try {
    for (;;) {
      signal.throwIfAborted()
      if (subscription.peek() !== undefined) return
      await new Promise<void>((resolve) => {
        resume = resolve
      })
    }
  } catch (error) {
    if (!(error instanceof CompactedError)) throw error
  } finally {
    stopListening()
    subscription.close()
  }
}
