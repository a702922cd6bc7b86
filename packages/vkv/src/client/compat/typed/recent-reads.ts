// The stored forms of the entries that a schema has read lately. A put that names the version of such an entry is
// checked against its stored form. Asking the store instead would cost the put its place among the connection's writes.
import { copyOf, type Index } from '@coppice/protocol'
import { byteName } from '../../values/byte-name.js'

/** The oldest entries are forgotten above this size. The newest one is always kept. */
const MAX_BYTES = 1024 * 1024
/** An estimate of what an entry takes besides its key and value. */
const OVERHEAD_BYTES = 256

export interface StoredForm {
  readonly version: Index
  readonly value: Uint8Array
}

/** A mirror or a cache. It returns the entry of a stored key if the program has read it. */
export type Holder = (key: Uint8Array) => StoredForm | undefined

export class RecentReads {
  /** The entries that calls have returned. */
  readonly fetched = new NewestForms()
  /** The entries that watches delivered or a holder dropped. They arrive at any rate, and must not displace `fetched`. */
  readonly streamed = new NewestForms()
  /** Only a write asks the holders, so that their reads cost nothing. */
  readonly holders = new Set<Holder>()

  /** Returns the newest value of this key whose version is accepted. */
  find(key: Uint8Array, accepts: (version: Index) => boolean): Uint8Array | undefined {
    return [this.fetched.get(key), this.streamed.get(key), ...Array.from(this.holders, (holder) => holder(key))]
      .filter((form) => form !== undefined)
      .sort((a, b) => b.version - a.version)
      .find(({ version }) => accepts(version))?.value
  }
}

class NewestForms {
  /** Oldest first. */
  readonly #byKey = new Map<string, StoredForm>()
  #bytes = 0

  add(key: Uint8Array, { version, value }: StoredForm): void {
    const name = byteName(key)
    this.#forget(name)
    this.#byKey.set(name, { version, value: copyOf(value) })
    this.#bytes += OVERHEAD_BYTES + name.length + value.length
    while (this.#bytes > MAX_BYTES && this.#byKey.size > 1) this.#forget(this.#byKey.keys().next().value!)
  }

  get(key: Uint8Array): StoredForm | undefined {
    return this.#byKey.get(byteName(key))
  }

  #forget(name: string): void {
    const known = this.#byKey.get(name)
    if (known !== undefined) this.#bytes -= OVERHEAD_BYTES + name.length + known.value.length
    this.#byKey.delete(name)
  }
}
