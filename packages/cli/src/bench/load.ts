// Loads the keys that a workload reads into the store, concurrently. Existing keys are kept.
import type { Store } from './store.ts'

const MAX_AT_ONCE = 1_024
/** The maximum bytes of values in flight. */
const MAX_BYTES = 8 * 1024 * 1024

export interface LoadOptions {
  readonly keys: number
  readonly valueBytes: number
  /** The index of this client process. Each process loads its share of the keys. */
  readonly client: number
  readonly clients: number
}

/** Returns the number of keys written. Rejects with the error of a failed write. */
export async function load(stores: readonly Store[], options: LoadOptions): Promise<number> {
  const { keys, valueBytes, client, clients } = options
  const isThere = new Uint8Array(keys)
  await stores[0]!.present?.((key) => {
    isThere[key] = 1
  })
  let next = client
  let written = 0
  const caller = async (store: Store): Promise<void> => {
    for (;;) {
      const key = next
      next += clients
      if (key >= keys) return
      if (isThere[key] === 1) continue
      await store.put(key)
      written++
    }
  }
  const atOnce = Math.max(1, Math.min(MAX_AT_ONCE * stores.length, Math.floor(MAX_BYTES / Math.max(valueBytes, 1))))
  await Promise.all(Array.from({ length: atOnce }, (_, n) => caller(stores[n % stores.length]!)))
  return written
}
