// Follows one key for the gateway's own use.
import { CompactedError, EMPTY_BYTES, whenAborted } from '@coppice/protocol'
import type { KeyValue, Revision } from '@coppice/vkv/etcd'
import { WatchResponse } from '../schema/kv.ts'
import { decodeResponse } from '../schema/message.ts'
import type { Store } from './store.ts'

/**
 * Yields each put of the key from revision `start` on. Ends when the key has been deleted, or when its changes are no
 * longer in the history.
 */
export async function* putsOf(
  store: Store,
  key: Uint8Array,
  start: Revision,
  signal: AbortSignal,
): AsyncGenerator<KeyValue> {
  const filter = { key, rangeEnd: EMPTY_BYTES, prevKv: false, noPut: false, noDelete: false, compactedAt: 0 }
  const { revision, nextIndex, offset } = await store.watchStart(filter)
  let resume: (() => void) | undefined
  const from = start > revision ? nextIndex : start - offset
  const subscription = store.events.subscribe(filter, from, () => resume?.(), { isAdmitted: true })
  const stopListening = whenAborted(signal, () => resume?.())
  try {
    for (;;) {
      signal.throwIfAborted()
      const batch = subscription.peek()
      if (batch === undefined) await new Promise<void>((resolve) => (resume = resolve))
      for (const entry of batch?.entries ?? []) {
        for await (const part of subscription.partsOf(entry, signal)) {
          for (const { type, kv } of decodeResponse(WatchResponse, part).events) {
            if (type !== 0) return
            yield kv!
          }
        }
      }
      if (batch !== undefined) subscription.take(batch)
    }
  } catch (error) {
    if (!(error instanceof CompactedError)) throw error
  } finally {
    stopListening()
    subscription.close()
  }
}
