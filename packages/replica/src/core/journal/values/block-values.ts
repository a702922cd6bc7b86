// Names the large values of a journal block, so that other replicas can find their copies (PROTOCOL 7 V3).
import { CHANGE_HEADER_BYTES, changeTopicEnd, readU53 } from '@coppice/protocol'
import { scanRecords, UNDO } from '../record.js'
import type { Gap } from './packing.js'
import type { NamedGap } from './ports.js'

/** A value ends either the change that wrote it, or the undo part of the change that replaced it. */
export function namesOf(block: Uint8Array, gaps: readonly Gap[]): NamedGap[] {
  const byEnd = new Map(gaps.map((gap) => [gap.at + gap.length, gap]))
  const named: NamedGap[] = []
  scanRecords(block, 0, block.length, (b, start, end, index, undoAt) => {
    const key = b.subarray(start + CHANGE_HEADER_BYTES, changeTopicEnd(b, start))
    const [replaced, written] = [byEnd.get(start), byEnd.get(end)]
    if (replaced !== undefined) named.push({ ...replaced, key, version: readU53(b, undoAt + UNDO.version) })
    if (written !== undefined) named.push({ ...written, key, version: index })
    return true
  })
  return named
}
