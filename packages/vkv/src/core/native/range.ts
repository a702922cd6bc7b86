// Answers range and count queries (PROTOCOL 4). A range query returns one page of keys, in ascending or descending
// order. It also returns the newest log index on which the page depends, which may be the index of a delete.
import { MAX_PAGE_BYTES, readU32, writeU32, type Index, type Millis, type Writer } from '@coppice/protocol'
import type { Table } from '../table/table.ts'
import { readU16 } from '../wire/operation-parts.ts'
import { RANGE_BEHIND_START, RANGE_KEYS_ONLY, RANGE_REVERSE, RANGE_SIZES, RANGE_TTL } from '../wire/queries/queries.ts'
import { writeOmitted } from '../wire/replies/replies.ts'

/** Returns the remaining TTL of the key b[start, end) in ms, or 0 if it has none. */
export type TtlMsOf = (b: Uint8Array, start: number, end: number) => Millis

/** Answers the validated range query at `start`. `ttlMsOf` is called only if the query asks for TTLs. */
export function readRange(table: Table, b: Uint8Array, start: number, out: Writer, ttlMsOf: TtlMsOf): Index {
  const flags = b[start + 2]!
  const keysOnly = (flags & RANGE_KEYS_ONLY) !== 0
  const behindStart = (flags & RANGE_BEHIND_START) !== 0
  const reverse = (flags & RANGE_REVERSE) !== 0
  const ttls = (flags & RANGE_TTL) !== 0
  const sizes = (flags & RANGE_SIZES) !== 0
  const limit = readU32(b, start + 3)
  const fromAt = start + 9
  const fromEnd = fromAt + readU16(b, start + 7)
  const toAt = fromEnd + 2
  const toEnd = toAt + readU16(b, fromEnd)
  const bounded = toEnd > toAt
  const moreAt = out.grow(1)
  const countAt = out.grow(4)
  const first = out.length
  let count = 0
  let more = false
  let version = 0
  const visit = (handle: number): boolean => {
    if (reverse) {
      const order = table.compareKey(handle, b, fromAt, fromEnd)
      if (order < 0 || (order === 0 && behindStart)) return false
    } else if (bounded && table.compareKey(handle, b, toAt, toEnd) >= 0) return false
    const valueBytes = keysOnly ? 0 : table.valueLengthOf(handle)
    const full = out.length - first + valueBytes + table.keyLengthOf(handle) > MAX_PAGE_BYTES
    // The reply also depends on the first key beyond the page, because that key decides whether the reply reports more
    // keys.
    version = Math.max(version, table.versionOf(handle))
    if (count === limit || (count > 0 && full)) {
      more = true
      return false
    }
    const keyLength = table.keyLengthOf(handle)
    out.u8(keyLength)
    out.u8(keyLength >>> 8)
    table.writeKey(handle, out)
    out.u53(table.versionOf(handle))
    if (ttls) {
      const at = table.valueOffset(handle)
      out.u53(ttlMsOf(table.pageOf(handle), at - keyLength, at))
    }
    if (keysOnly) writeOmitted(out, sizes ? table.valueLengthOf(handle) : undefined)
    else {
      out.u32(valueBytes)
      table.writeValue(handle, out)
    }
    count++
    return true
  }
  const hidden = reverse ? table.scanBack(b, toAt, toEnd, visit) : table.scan(b, fromAt, fromEnd, behindStart, visit)
  out.buffer[moreAt] = more ? 1 : 0
  writeU32(out.buffer, countAt, count)
  return Math.max(version, hidden)
}

/**
 * Answers the count query at `start` with a u53. Counting visits the leaves of the tree and not the individual keys, so
 * it does not see the keys' versions. The caller must therefore determine the log index on which the result depends.
 */
export function readCount(table: Table, b: Uint8Array, start: number, out: Writer): void {
  const behindStart = (b[start + 2]! & RANGE_BEHIND_START) !== 0
  const fromAt = start + 5
  const fromEnd = fromAt + readU16(b, start + 3)
  const toAt = fromEnd + 2
  out.u53(table.countKeys(b, fromAt, fromEnd, behindStart, toAt, toAt + readU16(b, fromEnd)))
}
