// Bounds what a full store still grows by (PROTOCOL 5 R4). Some of the operations that it admits store a little. Each
// purpose has a reserve of its own, so that caches cannot use up what workers need. Only the primary's admission acts on
// this count, which is therefore not replicated.
import type { Index } from '@coppice/protocol'
import type { Table } from '../table/table.ts'

/** The size of each purpose's reserve. Together they take a small part of the memory watermark. */
export const RESERVE_BYTES = 2 * 1024 * 1024

export type Purpose = 'idempotencyKeys' | 'caches' | 'workers' | 'lockValues'

/** The number of bytes by which an operation may make the store grow. */
export interface Growth {
  readonly purpose: Purpose
  readonly bytes: number
}

export class Reserve {
  readonly #accounts: Readonly<Record<Purpose, Account>>
  readonly #whole: Account
  /** The operations that were admitted but not applied yet, by ascending index. */
  readonly #pending: (Growth & { readonly index: Index })[] = []

  /** `own` has the tables that grow for each purpose, and `all` those of the whole store. */
  constructor(own: Readonly<Record<Purpose, readonly Table[]>>, all: readonly Table[]) {
    this.#accounts = {
      idempotencyKeys: new Account(own.idempotencyKeys),
      caches: new Account(own.caches),
      workers: new Account(own.workers),
      lockValues: new Account(own.lockValues),
    }
    this.#whole = new Account(all)
  }

  /** Growth counts from the moment at which the store becomes full. */
  setFull(isFull: boolean): void {
    if (isFull === (this.#whole.baseBytes !== undefined)) return
    for (const account of [this.#whole, ...Object.values(this.#accounts)])
      account.baseBytes = isFull ? account.usedBytes : undefined
  }

  /**
   * Returns whether there is room for the operation that would get `index`, and if so, sets that room aside until it is
   * applied. There is room while the purpose's tables, or else the whole store, have grown by less than the reserve, so
   * deletes make room for every purpose.
   */
  take(growth: Growth, index: Index, appliedIndex: Index): boolean {
    this.setFull(true)
    const pending = this.#pending
    while (pending.length > 0 && pending[0]!.index <= appliedIndex) this.#count(pending.shift()!, -1)
    // An earlier operation that was to get this index has not entered the log.
    while (pending.length > 0 && pending.at(-1)!.index >= index) this.#count(pending.pop()!, -1)
    const grown = Math.min(this.#accounts[growth.purpose].grownBytes, this.#whole.grownBytes)
    if (grown + growth.bytes > RESERVE_BYTES) return false
    pending.push({ ...growth, index })
    this.#count(growth, 1)
    return true
  }

  #count({ purpose, bytes }: Growth, sign: 1 | -1): void {
    this.#accounts[purpose].pendingBytes += sign * bytes
    this.#whole.pendingBytes += sign * bytes
  }
}

class Account {
  readonly #tables: readonly Table[]
  /** The size of the tables when the store became full. Undefined while it has room. */
  baseBytes: number | undefined
  pendingBytes = 0

  constructor(tables: readonly Table[]) {
    this.#tables = tables
  }

  get usedBytes(): number {
    return this.#tables.reduce((sum, table) => sum + table.usedBytes, 0)
  }

  get grownBytes(): number {
    return this.usedBytes + this.pendingBytes - this.baseBytes!
  }
}
