// Visits the records that the tables had at one log index, in steps, while later entries are being applied (PROTOCOL
// 5). Keys are visited in sorted order, because a snapshot in that order loads fastest. If a record is about to change
// before the walk has reached it, the old record is copied first. Records that were written after the starting index
// are skipped.
import { EMPTY_BYTES, type Index } from '@coppice/protocol'
import type { Table } from './table.ts'

/** Maximum number of records that one call examines, including those skipped as too new. */
const MAX_VISITS = 1_024

export type Visit = (number: number, table: Table, handle: number) => void

export class TableWalk {
  readonly #tables: readonly Table[]
  readonly #lastIndex: Index
  readonly #aside: Visit
  readonly #stopListening: (() => void)[]
  #table = 0
  /** The last key of `#table` that was visited, or undefined if none has been. */
  #passed: Uint8Array | undefined

  /**
   * Starts a walk of the tables in their current state, which is that after entry `lastIndex`. `aside` is called once
   * for each record that is about to change before the walk has visited it.
   */
  constructor(tables: readonly Table[], lastIndex: Index, aside: Visit) {
    this.#tables = tables
    this.#lastIndex = lastIndex
    this.#aside = aside
    this.#stopListening = tables.map((table, number) => table.listen((handle) => this.#beforeChange(number, handle)))
  }

  /** True once every record has been visited or copied aside. */
  get isOver(): boolean {
    return this.#table >= this.#tables.length
  }

  /** Visits records in key order until `isFull` returns true or MAX_VISITS records have been examined. */
  go(isFull: () => boolean, visit: Visit): void {
    let visits = 0
    for (; this.#table < this.#tables.length; this.#table++, this.#passed = undefined) {
      const table = this.#tables[this.#table]!
      let full = false
      let last = 0
      table.scan(this.#passed ?? EMPTY_BYTES, 0, this.#passed?.length ?? 0, this.#passed !== undefined, (handle) => {
        full = visits >= MAX_VISITS || isFull()
        if (full) return false
        visits++
        last = handle
        if (table.versionOf(handle) <= this.#lastIndex) visit(this.#table, table, handle)
        return true
      })
      if (last !== 0) this.#passed = table.keyOf(last)
      if (full) return
    }
  }

  /** Stops copying records aside. Idempotent. */
  release(): void {
    for (const stop of this.#stopListening.splice(0)) stop()
  }

  #beforeChange(number: number, handle: number): void {
    const table = this.#tables[number]!
    if (table.versionOf(handle) > this.#lastIndex || number < this.#table) return
    if (number === this.#table && this.#passed !== undefined && table.compareKey(handle, this.#passed) <= 0) return
    this.#aside(number, table, handle)
  }
}
