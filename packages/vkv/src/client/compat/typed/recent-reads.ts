// The stored forms of the entries that a schema has read lately. A put that names the version of such an entry is
// checked against its stored form. Asking the store instead would cost the put its place among the connection's writes.
import type { Index } from '@coppice/protocol'
import { byteName } from '../../values/byte-name.js'

/** The oldest entries are forgotten above this size. The newest one is always kept. */
const MAX_BYTES = 1024 * 1024
/** An estimate of what an entry takes besides its key and value. */
const OVERHEAD_BYTES = 256

export class RecentReads {
  readonly #byKey = new Map<string, { readonly version: Index; readonly value: Uint8Array }>()
  #bytes = 0

  /** The caller must not modify `value` afterwards. */
  add(key: Uint8Array, version: Index, value: Uint8Array): void {
    const name = byteName(key)
    this.#forget(name)
    this.#byKey.set(name, { version, value })
    this.#bytes += OVERHEAD_BYTES + name.length + value.length
    while (this.#bytes > MAX_BYTES && this.#byKey.size > 1) this.#forget(this.#byKey.keys().next().value!)
  }

  get(key: Uint8Array): { readonly version: Index; readonly value: Uint8Array } | undefined {
    return this.#byKey.get(byteName(key))
  }

  #forget(name: string): void {
    const known = this.#byKey.get(name)
    if (known !== undefined) this.#bytes -= OVERHEAD_BYTES + name.length + known.value.length
    this.#byKey.delete(name)
  }
}
