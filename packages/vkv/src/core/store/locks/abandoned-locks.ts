// Bounds the number of abandoned locks (PROTOCOL 9). A free lock whose last holder did not release it keeps a record, so
// that its next holder is warned. With names that are never used again, such records would fill the memory.
import { EMPTY_BYTES, type Index } from '@coppice/protocol'
import type { Job } from '@coppice/replica'
import { keysFrom } from '../../table/keys-from.ts'
import type { Table } from '../../table/table.ts'
import { BANK_LOCK_PREFIX, decodeLock, type LockRecord } from './lock-record.ts'

/** Above this many abandoned locks, the store forgets the oldest. */
export const MAX_ABANDONED_LOCKS = 100_000
/** The newest abandoned locks that are never forgotten. */
export const KEPT_ABANDONED_LOCKS = MAX_ABANDONED_LOCKS / 2

const BANK = Uint8Array.from(BANK_LOCK_PREFIX, (char) => char.charCodeAt(0))

export class AbandonedLocks {
  /** The number of records in the lock table that have neither a holder nor a waiter. */
  count = 0
  /** The number of abandoned locks that may be forgotten. */
  #forgettable = 0
  readonly #table: Table

  constructor(table: Table) {
    this.#table = table
  }

  get areTooMany(): boolean {
    return this.#forgettable > MAX_ABANDONED_LOCKS
  }

  /** Must be called for every change of a lock's record. */
  changed(name: Uint8Array, old: LockRecord, next: LockRecord): void {
    if (isAbandoned(old) !== isAbandoned(next)) this.#add(name, isAbandoned(next) ? 1 : -1)
  }

  /** Counts the records of a snapshot that has been loaded. */
  loaded(): void {
    const table = this.#table
    table.scan(EMPTY_BYTES, 0, 0, false, (handle) => {
      if (isAbandoned(decodeLock(table.valueOf(handle)))) this.#add(table.keyOf(handle), 1)
      return true
    })
  }

  /** Forgets all but the newest abandoned locks. Locks abandoned in one entry are kept or forgotten together. */
  *forgetOldest(index: Index): Job {
    const table = this.#table
    const versions = new Float64Array(this.#forgettable)
    let found = 0
    yield* this.#visit((handle) => (versions[found++] = table.versionOf(handle)))
    const oldestKept = versions.sort()[found - KEPT_ABANDONED_LOCKS]!
    yield* this.#visit((handle, name) => {
      if (table.versionOf(handle) >= oldestKept) return
      table.remove(handle, index)
      this.#add(name, -1)
    })
  }

  /** Visits the records that may be forgotten. */
  *#visit(visit: (handle: number, name: Uint8Array) => void): Job {
    const table = this.#table
    for (const name of keysFrom(table, EMPTY_BYTES, () => true)) {
      const handle = table.find(name, 0, name.length)
      if (mayForget(name) && isAbandoned(decodeLock(table.valueOf(handle)))) visit(handle, name)
      yield
    }
  }

  #add(name: Uint8Array, change: 1 | -1): void {
    this.count += change
    if (mayForget(name)) this.#forgettable += change
  }
}

function isAbandoned({ fence, waiters, inherited }: LockRecord): boolean {
  return fence === 0 && waiters === 0 && inherited
}

/** The bank finds an interrupted transfer only by its abandoned locks, of which it has at most one for each account. */
function mayForget(name: Uint8Array): boolean {
  return BANK.some((byte, i) => name[i] !== byte)
}
