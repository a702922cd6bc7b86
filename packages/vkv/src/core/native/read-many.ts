// Answers a query for several keys (PROTOCOL 4). All values are read at one log index. Returns the newest log index on
// which the result depends.
import { MAX_PAGE_BYTES, writeU32, type Index, type Writer } from '@coppice/protocol'
import { brokenGuard, fenceOf } from '../store/locks/lock-record.ts'
import type { Table } from '../table/table.ts'
import { readU16, writeU16 } from '../wire/operation-parts.ts'
import type { TtlMsOf } from './range.ts'

/** Answers the validated query at `start`. TTLs are included only if `ttlMsOf` is given. */
export function readMany(
  keys: Table,
  locks: Table,
  b: Uint8Array,
  start: number,
  out: Writer,
  ttlMsOf?: TtlMsOf,
): Index {
  let version = 0
  const guards = readU16(b, start + 1)
  let at = start + 3
  for (let i = 0; i < guards; i++) {
    const end = at + 2 + readU16(b, at)
    const handle = locks.find(b, at + 2, end)
    // The result also depends on the last change of each lock that guards the read, whether or not the lock is still
    // held.
    version = Math.max(version, handle === 0 ? locks.missingVersion() : locks.versionOf(handle))
    if (brokenGuard(locks, b, at, 1) === 0) {
      out.u8(1)
      writeU16(out, i)
      out.u53(fenceOf(locks, b, at + 2, end))
      return version
    }
    at = end + 8
  }
  out.u8(0)
  const count = readU16(b, at)
  at += 2
  const countAt = out.grow(4)
  const first = out.length
  let done = 0
  for (; done < count; done++) {
    const end = at + 2 + readU16(b, at)
    const handle = keys.find(b, at + 2, end)
    // If the reply has reached its size limit, stop early; the reply states how many keys it covers. The first value is
    // always included.
    if (done > 0 && out.length - first + (handle === 0 ? 0 : keys.valueLengthOf(handle)) > MAX_PAGE_BYTES) break
    version = Math.max(version, handle === 0 ? keys.missingVersion() : keys.versionOf(handle))
    out.u8(handle === 0 ? 0 : 1)
    if (handle !== 0) {
      out.u53(keys.versionOf(handle))
      if (ttlMsOf !== undefined) out.u53(ttlMsOf(b, at + 2, end))
      out.u32(keys.valueLengthOf(handle))
      keys.writeValue(handle, out)
    }
    at = end
  }
  writeU32(out.buffer, countAt, done)
  return version
}
