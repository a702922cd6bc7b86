// Names the large values of a journal block, so that other replicas can find their copies (PROTOCOL 7 V3).
import { CHANGE_HEADER_BYTES, changeTopicEnd, DecodeError, readU53, sameBytes, type Index } from '@coppice/protocol'
import { scanRecords, UNDO } from '../record.ts'
import type { Gap } from './packing.ts'
import type { NamedGap, NamedValue } from './ports.ts'

/** A value ends either the change that wrote it, or the undo part of the change that replaced it. */
function forEachValueEnd(block: Uint8Array, visit: (end: number, key: Uint8Array, version: Index) => void): void {
  scanRecords(block, 0, block.length, (b, start, end, index, undoAt) => {
    const topicEnd = changeTopicEnd(b, start)
    const key = b.subarray(start + CHANGE_HEADER_BYTES, topicEnd)
    if (undoAt < start) visit(start, key, readU53(b, undoAt + UNDO.version))
    if (topicEnd < end) visit(end, key, index)
    return true
  })
}

/** The bytes between the gaps must have been verified. */
export function namesOf(block: Uint8Array, gaps: readonly Gap[]): NamedGap[] {
  const byEnd = new Map(gaps.map((gap) => [gap.at + gap.length, gap]))
  const named: NamedGap[] = []
  forEachValueEnd(block, (end, key, version) => {
    const gap = byEnd.get(end)
    if (gap !== undefined) named.push({ ...gap, key, version })
  })
  return named
}

/** Returns the offsets at which a block may have a value. The block may be damaged, so the caller verifies each. */
export function placesOf(block: Uint8Array, wanted: Omit<NamedValue, 'address'>): number[] {
  const places: number[] = []
  try {
    forEachValueEnd(block, (end, key, version) => {
      if (version === wanted.version && end >= wanted.length && sameBytes(key, wanted.key))
        places.push(end - wanted.length)
    })
  } catch (error) {
    // The records before the damage are still of use.
    if (!(error instanceof DecodeError)) throw error
  }
  return places
}
