// The stored forms of the entries that a schema has read lately. A put that names the version of such an entry is
// checked against its stored form. Asking the store instead would cost the put its place among the connection's writes.
import { copyOf, type Index } from '@coppice/protocol'
import { sameBytes } from '../../../core/table/compare-bytes.js'
import { byteName } from '../../values/byte-name.js'

/** The oldest entries are forgotten above this size. The newest one is always kept. */
const MAX_BYTES = 1024 * 1024
/** An estimate of what an entry takes besides its key and value. */
const OVERHEAD_BYTES = 256

export interface StoredForm {
  readonly version: Index
  readonly value: Uint8Array
}

export class RecentReads {
  readonly #byKey = new Map<string, StoredForm>()
  /** The entries that the program has read from open mirrors. A mirror holds them anyway, so they displace no others. */
  readonly #pinned = new Map<string, StoredForm>()
  #bytes = 0
  #newest: string | undefined

  add(key: Uint8Array, version: Index, value: Uint8Array): void {
    const name = byteName(key)
    const known = this.#byKey.get(name)
    const isKnown = known?.version === version && sameBytes(known.value, value)
    // A large Map is slow at deleting and adding one key again and again, as the hits of a cache would.
    if (isKnown && name === this.#newest) return
    this.#newest = name
    this.#forget(name)
    this.#byKey.set(name, isKnown ? known : { version, value: copyOf(value) })
    this.#bytes += OVERHEAD_BYTES + name.length + value.length
    while (this.#bytes > MAX_BYTES && this.#byKey.size > 1) this.#forget(this.#byKey.keys().next().value!)
  }

  pin(key: Uint8Array, form: StoredForm): void {
    this.#pinned.set(byteName(key), form)
  }

  /** Makes a pinned entry an ordinary one, because the program may still write its value back. */
  unpin(key: Uint8Array, form: StoredForm): void {
    const name = byteName(key)
    if (this.#pinned.get(name) === form) this.#pinned.delete(name)
    if (form.version > (this.#byKey.get(name)?.version ?? 0)) this.add(key, form.version, form.value)
  }

  /** Returns the newest value of this key whose version is accepted. */
  find(key: Uint8Array, accepts: (version: Index) => boolean): Uint8Array | undefined {
    const name = byteName(key)
    const forms = [this.#byKey, this.#pinned].flatMap((each) => each.get(name) ?? [])
    return forms.sort((a, b) => b.version - a.version).find(({ version }) => accepts(version))?.value
  }

  #forget(name: string): void {
    const known = this.#byKey.get(name)
    if (known !== undefined) this.#bytes -= OVERHEAD_BYTES + name.length + known.value.length
    this.#byKey.delete(name)
  }
}
