// Reads a piece of the log for a replica that is fetching missing entries (PROTOCOL 5). A piece contains only whole
// records.
import type { Index } from '@coppice/protocol'
import type { ReadableLog } from '../log/segment-log.ts'
import type { Manifest } from './lmdb/manifest.ts'
import type { LogSlice } from './storage.ts'

const NOTHING = new Uint8Array(0)

/**
 * Reads whole records from `from` up to `to`: about maxBytes, and at least one record. The result is empty if `from` is
 * not a record boundary.
 */
export function sliceLog(log: ReadableLog, m: Manifest, from: Index, to: Index, maxBytes: number): LogSlice {
  const found: Uint8Array[] = []
  let bytes = 0
  let next = from
  for (const { header, record } of log.records(m, from)) {
    if (header.firstIndex !== next) break
    const end = header.firstIndex + header.entries
    if (end > to || (found.length > 0 && bytes + record.length > maxBytes)) break
    found.push(record)
    bytes += record.length
    next = end
    // Records after `to` may belong to a different history of the log.
    if (next === to) break
  }
  if (found.length === 0) return { from, next: from, records: NOTHING }
  if (found.length === 1) return { from, next, records: found[0]! }
  const records = new Uint8Array(bytes)
  let at = 0
  for (const record of found) {
    records.set(record, at)
    at += record.length
  }
  return { from, next, records }
}
