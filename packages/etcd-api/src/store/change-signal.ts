// Wakes a waiter for a lock or an election when keys of a range change. The native watch behind it survives failovers,
// and ends when the token is revoked.
import { whenAborted, CompactedError, type Index } from '@coppice/protocol'
import { topicsOf, type KeyRange } from '@coppice/vkv/etcd'
import type { Store } from './store.js'

/** Resolves when a key of the range may have changed in entry `from` or later. Rejects when `signal` aborts. */
export function nextChange(store: Store, range: KeyRange, from: Index, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted()
    const settle = (error?: unknown): void => {
      handle.close()
      stopListening()
      if (error === undefined || error instanceof CompactedError) resolve()
      else reject(error as Error)
    }
    const stopListening = whenAborted(signal, () => settle(signal.reason))
    const handle = store.clerk.watch(
      { ...topicsOf(range), from, topicsOnly: true },
      { changes: () => settle(), end: settle },
    )
  })
}
