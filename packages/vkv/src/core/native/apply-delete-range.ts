// Deletes the keys of a range, up to the limit for one log entry (PROTOCOL 9). The selected keys are deleted atomically
// at one index, and watchers receive an event for each key.
import { MAX_VALUE_BYTES, Writer, type Index } from '@coppice/protocol'
import type { ChangeSink } from '@coppice/replica'
import type { KeyStore } from '../store/key-store.ts'
import { refusesFenced } from '../store/locks/lock-record.ts'
import type { ParsedDeleteRange } from '../wire/operations/delete-range.ts'
import { readU16, writeU16 } from '../wire/operation-parts.ts'
import { WRITE_BLOCKED, WRITE_OK } from '../wire/replies/replies.ts'

/**
 * Maximum number of keys that one log entry deletes. Deleting this many keys blocks the state machine for a few
 * milliseconds.
 */
export const DELETES_PER_ENTRY = 1_000
/**
 * Maximum number of keys that one log entry visits. This includes keys that are skipped because they were written after
 * the deletion began.
 */
const VISITS_PER_ENTRY = 4 * DELETES_PER_ENTRY
/** One log entry stops selecting keys to delete once the values of the selected keys exceed this many bytes. */
const BYTES_PER_ENTRY = MAX_VALUE_BYTES

/** Applies a range deletion that was parsed from `b`. */
export function applyDeleteRange(
  range: ParsedDeleteRange,
  index: Index,
  b: Uint8Array,
  store: KeyStore,
  out: Writer,
  changes: ChangeSink,
): void {
  if (refusesFenced(store.locks.table, b, range.guardsAt, range.guards, out)) return
  const found = find(range, index, b, store)
  const { caches } = store
  const waitMs = caches.idle
    ? -1
    : caches.holdUp(index, store.elapsedMs, found.names.buffer, (visit) => eachName(found.names, visit), changes)
  if (waitMs >= 0) {
    out.u8(WRITE_BLOCKED)
    return out.u32(Math.min(waitMs, 0xffff_ffff))
  }
  let deleted = 0
  eachName(found.names, (start, end) => {
    const { buffer } = found.names
    store.remove(store.keys.find(buffer, start, end), index, buffer, start, end, changes)
    deleted++
  })
  out.u8(WRITE_OK)
  out.u53(index)
  out.u32(deleted)
  out.u8(found.last === undefined ? 0 : 1)
  if (found.last !== undefined) out.raw(found.last)
}

interface Found {
  /** The selected keys, each encoded as u16 n · key. */
  readonly names: Writer
  /** The last key visited, if the range has more keys after it. */
  readonly last: Uint8Array | undefined
}

/**
 * Selects the keys to delete. The keys are copied out of the table, because deleting one record can move other records.
 */
function find(range: ParsedDeleteRange, index: Index, b: Uint8Array, { keys }: KeyStore): Found {
  const names = new Writer(1_024)
  const startEnd = range.startEnd(b)
  const toAt = startEnd + 2
  const toEnd = toAt + readU16(b, startEnd)
  const before = range.before === 0 ? index : range.before
  let visits = 0
  let taken = 0
  let bytes = 0
  let last = 0
  let more = false
  keys.scan(b, range.startAt, startEnd, range.behindStart, (handle) => {
    if (toEnd > toAt && keys.compareKey(handle, b, toAt, toEnd) >= 0) return false
    more = visits === VISITS_PER_ENTRY || taken === DELETES_PER_ENTRY || bytes > BYTES_PER_ENTRY
    if (more) return false
    visits++
    last = handle
    if (keys.versionOf(handle) >= before) return true
    taken++
    bytes += keys.valueLengthOf(handle)
    writeU16(names, keys.keyLengthOf(handle))
    keys.writeKey(handle, names)
    return true
  })
  return { names, last: more ? keys.keyOf(last) : undefined }
}

function eachName(names: Writer, visit: (start: number, end: number) => void): void {
  for (let at = 0; at < names.length;) {
    const end = at + 2 + readU16(names.buffer, at)
    visit(at + 2, end)
    at = end
  }
}
