// Counts the time between a backup and its restore (PROTOCOL P8). The store's clock moves forward, so every stored time
// of a key, a job or the history keeps its meaning. Holders move with the clock, because they may have renewed since the
// backup. So do idempotency keys, because their callers could not retry meanwhile.
import { copyOf, EMPTY_BYTES, writeU53, type Index, type Millis } from '@coppice/protocol'
import { EXPIRY_KEY, EXPIRY_LOCK, EXPIRY_ONCE, EXPIRY_SESSION, ID_BYTES, readOrdered } from '../table/expiry-index.ts'
import { keysFrom } from '../table/keys-from.ts'
import type { Table } from '../table/table.ts'
import type { KeyStore } from './key-store.ts'
import { LOCK_EXPIRY_AT } from './locks/lock-record.ts'

/** Moves the clock forward by `ms`, to `elapsedMs`. Deletes the keys that have then expired, and yields after each. */
export function* skipTime(store: KeyStore, index: Index, ms: Millis, elapsedMs: Millis): Generator<void, void, void> {
  const { expiries, sessions, locks, once } = store
  const records: Partial<Record<number, readonly [Table, expiryAt: number]>> = {
    [EXPIRY_SESSION]: [sessions.table, 0],
    [EXPIRY_LOCK]: [locks.table, LOCK_EXPIRY_AT],
    [EXPIRY_ONCE]: [once.table, 0],
  }
  const now = store.passTo(elapsedMs)
  // A row that has moved would be visited again.
  const moving: Uint8Array[] = []
  for (const row of keysFrom(expiries.table, EMPTY_BYTES, () => true)) {
    const { expiry, kind, name } = partsOf(row)
    if (records[kind] !== undefined) moving.push(row)
    else if (kind === EXPIRY_KEY && expiry <= now) {
      store.expire(index, name, 0, name.length, store.history.journal)
      yield
    }
  }
  for (const row of moving) {
    const { expiry, kind, name } = partsOf(row)
    const value = copyOf(expiries.valueOf(expiry, kind, name))
    expiries.remove(index, expiry, kind, name, 0, name.length)
    expiries.add(index, expiry + ms, kind, name, 0, name.length, value)
    const [table, expiryAt] = records[kind]!
    const handle = table.find(name, 0, name.length)
    const record = copyOf(table.valueOf(handle))
    writeU53(record, expiryAt, expiry + ms)
    table.put(handle, index, name, 0, name.length, record, 0, record.length)
    if (kind !== EXPIRY_SESSION) continue
    const id = readOrdered(name, 0)
    sessions.onExpiryChange?.(index, id, sessions.ttlOf(id), expiry, expiry + ms)
  }
  store.grace.skip(index, ms)
}

function partsOf(row: Uint8Array): { expiry: Millis; kind: number; name: Uint8Array } {
  return { expiry: readOrdered(row, 0), kind: row[ID_BYTES]!, name: row.subarray(ID_BYTES + 1) }
}
