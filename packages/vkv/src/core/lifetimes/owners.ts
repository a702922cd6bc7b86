// Whose sessions and caches are (PROTOCOL 10). Their numbers are easy to guess and no prefix binds
// them, so each belongs to the token with which it was opened: to any other token it is not there.
// What was opened without a token is everybody's.
//
//   id (8 bytes, big-endian) · u8 1 → u53 serial of the token       beside what is bound to sessions
import { readU53, Writer, type Index } from '@coppice/protocol'
import type { Asker } from '@coppice/replica'
import { ID_BYTES, writeOrdered } from '../table/expiry-index.js'
import type { Table } from '../table/table.js'

/** Behind the id; 0 are keys. */
const OWNER = 1
const NAME_BYTES = ID_BYTES + 1

export class Owners {
  /** Of the operation that is applied. */
  asker: Asker | undefined
  readonly #table: Table
  readonly #name = new Uint8Array(NAME_BYTES)
  readonly #serial = new Writer(8)

  constructor(table: Table) {
    this.#table = table
    this.#name[ID_BYTES] = OWNER
  }

  /** What the entry `id` has opened belongs to whoever asked for it. */
  opened(id: Index): void {
    if (this.asker === undefined) return
    const w = this.#serial
    w.reset()
    w.u53(this.asker.serial)
    this.#table.put(this.#find(id), id, this.#name, 0, NAME_BYTES, w.buffer, 0, w.length)
  }

  ended(index: Index, id: Index): void {
    const handle = this.#find(id)
    if (handle !== 0) this.#table.remove(handle, index)
  }

  /** The same id for whoever may use it; 0, which nothing has, for others. */
  own(id: Index): Index {
    if (this.asker === undefined) return id
    const handle = this.#find(id)
    return handle === 0 || readU53(this.#table.valueOf(handle), 0) === this.asker.serial ? id : 0
  }

  /** The same for what only ends it: who administers the cluster may end what is another's. */
  endable(id: Index): Index {
    return this.asker?.scopes.includes('admin') === true ? id : this.own(id)
  }

  #find(id: Index): number {
    writeOrdered(this.#name, 0, id)
    return this.#table.find(this.#name, 0, NAME_BYTES)
  }
}
