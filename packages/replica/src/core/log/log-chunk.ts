// Splits a transferred piece of log into records, and validates all of them before any is applied (PROTOCOL 5).
import { DecodeError, epochAt, openRecord, readU32 } from '@coppice/protocol'
import type { Index, Lineage, LogChunkMessage, RecordHeader } from '@coppice/protocol'

export interface CheckedRecord {
  readonly header: RecordHeader
  readonly bytes: Uint8Array
}

/**
 * The records are views of the message, which owns its bytes. Throws a DecodeError if a record is corrupt, leaves a
 * gap, extends beyond `to`, or does not match `lineage`.
 */
export function checkedRecords(
  m: Pick<LogChunkMessage, 'from' | 'records'>,
  { to, lineage }: { readonly to: Index; readonly lineage: Lineage | undefined },
  crc32: (bytes: Uint8Array, start: number, end: number) => number,
): readonly CheckedRecord[] {
  const records: CheckedRecord[] = []
  let next = m.from
  for (let at = 0; at < m.records.length;) {
    const end = at + 4 + readU32(m.records, at)
    const bytes = m.records.subarray(at, end)
    const header = openRecord(bytes, crc32)
    if (header.firstIndex !== next)
      throw new DecodeError(`received a log record at index ${header.firstIndex}, but expected index ${next}`)
    next += header.entries
    if (next > to)
      throw new DecodeError(`received a log record that ends at index ${next}, after the requested end ${to}`)
    // A record is transferred with its original epoch, which must be the epoch of its index in the planned source's
    // lineage.
    if (lineage !== undefined && epochAt(lineage, header.firstIndex) !== header.epoch) {
      throw new DecodeError(`the log record at index ${header.firstIndex} has the unexpected epoch ${header.epoch}`)
    }
    records.push({ header, bytes })
    at = end
  }
  return records
}
