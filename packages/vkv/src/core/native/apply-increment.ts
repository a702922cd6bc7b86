// Adds to a number that a key stores as decimal text (PROTOCOL 9). A rejected increment leaves the key unchanged. A
// missing key counts as 0 and is created with the operation's TTL. An existing key keeps its expiry time.
import { Writer, type Index, type Millis } from '@coppice/protocol'
import type { ChangeSink } from '@coppice/replica'
import type { KeyStore } from '../store/key-store.ts'
import { refusesFenced } from '../store/locks/lock-record.ts'
import type { Table } from '../table/table.ts'
import { INCREMENT_NO_NUMBER, INCREMENT_OUT_OF_RANGE, writeCounted } from '../wire/operations/increment.ts'
import type { ParsedOperation } from '../wire/operations/operations.ts'
import { WRITE_MERGEABLE } from '../wire/replies/replies.ts'
import { KEPT_TTL } from '../wire/operations/step-cursor.ts'

/** Maximum length of a safe integer as text, including the sign. */
export const MAX_DIGITS = 17
const MINUS = 45
const ZERO = 48

/** Applies an increment that was parsed from `b`, and returns whether it succeeded. */
export function applyIncrement(
  op: ParsedOperation,
  index: Index,
  b: Uint8Array,
  store: KeyStore,
  out: Writer,
  changes: ChangeSink,
): boolean {
  const { keys, lifetimes, caches, elapsedMs } = store
  const { keyStart, keyEnd } = op
  if (refusesFenced(store.locks.table, b, op.guardsAt, op.guards, out)) return false
  if (store.merges.has(b, keyStart, keyEnd)) return refuse(out, WRITE_MERGEABLE)
  const handle = keys.find(b, keyStart, keyEnd)
  const before = numberAt(keys, handle)
  if (before === undefined) return refuse(out, INCREMENT_NO_NUMBER)
  const sum = before + op.by
  if (!Number.isSafeInteger(sum)) return refuse(out, INCREMENT_OUT_OF_RANGE)
  if (!caches.idle && caches.blocks(index, elapsedMs, b, keyStart, keyEnd, out, changes)) return false
  putNumber(store, handle, index, b.subarray(keyStart, keyEnd), sum, op.ttlMs, changes)
  writeCounted(out, index, handle !== 0, sum, lifetimes.ttlMs(b, keyStart, keyEnd, elapsedMs))
  return true
}

/** Returns the number in a record, 0 for a missing key, or undefined if the value is not a safe integer. */
export function numberAt(keys: Table, handle: number): number | undefined {
  if (handle === 0) return 0
  return keys.valueLengthOf(handle) > MAX_DIGITS ? undefined : numberIn(keys.valueOf(handle))
}

/** Writes the result of an increment. `handle` is the latest result of `find` for the key. */
export function putNumber(
  store: KeyStore,
  handle: number,
  index: Index,
  key: Uint8Array,
  sum: number,
  newTtlMs: Millis,
  changes: ChangeSink,
): void {
  const w = new Writer(key.length + MAX_DIGITS)
  w.raw(key)
  for (const digit of String(sum)) w.u8(digit.charCodeAt(0))
  const ttlMs = handle === 0 ? newTtlMs : KEPT_TTL
  store.put(handle, index, w.buffer, 0, key.length, key.length, w.length, ttlMs, 0, changes)
}

function refuse(out: Writer, status: number): false {
  out.u8(status)
  return false
}

/** Parses a safe integer in the exact form that `String` produces. Returns undefined for anything else. */
export function numberIn(value: Uint8Array): number | undefined {
  const start = value[0] === MINUS ? 1 : 0
  const digits = value.length - start
  if (digits === 0) return undefined
  // Reject leading zeros (007) and -0.
  if (value[start] === ZERO && value.length > 1) return undefined
  let number = 0
  for (let i = start; i < value.length; i++) {
    const digit = value[i]! - ZERO
    if (digit < 0 || digit > 9) return undefined
    number = number * 10 + digit
  }
  if (!Number.isSafeInteger(number)) return undefined
  return start === 0 ? number : -number
}
