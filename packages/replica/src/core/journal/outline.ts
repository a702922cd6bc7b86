// The outline of a journal block: its records without their large values (PROTOCOL 7 V1). A search of the history needs
// only the keys and the references, so it reads no value.
import { changeEnd, readU32, writeU32, type BytesPort } from '@coppice/protocol'
import { RECORD_PREFIX_BYTES, scanRecords, type Visit } from './record.ts'
import { joinCrcs } from './values/checksum.ts'
import { bytesIn, gapsOfBlock, restOf, type Gap } from './values/packing.ts'

/** The memory for one reference. */
const GAP_BYTES = 96

export class Outline {
  /** Well-formed records, whose undo parts and changes end where a large value would begin. */
  readonly bytes: Uint8Array
  /** The values that have been left out, by their offsets in `bytes`. */
  readonly gaps = new Map<number, Gap>()

  /** Returns undefined unless `stored`, the block as it is on the disk, has the checksum `crc`. */
  static of(stored: Uint8Array, crc: number, crc32: BytesPort['crc32']): Outline | undefined {
    const gaps = gapsOfBlock(stored)
    const rest = gaps.length === 0 ? stored : restOf(stored)
    if (rest.length + bytesIn(gaps) !== stored.length) return undefined
    const outline = new Outline(new Uint8Array(rest), gaps)
    if (outline.#crcOfBlock(crc32) !== crc) return undefined
    outline.#shortenRecords(gaps)
    return outline
  }

  private constructor(bytes: Uint8Array, gaps: readonly Gap[]) {
    this.bytes = bytes
    let removed = 0
    for (const gap of gaps) {
      this.gaps.set(gap.at - removed, gap)
      removed += gap.length
    }
  }

  get memoryBytes(): number {
    return this.bytes.length + GAP_BYTES * this.gaps.size
  }

  /** Like `scanRecords`. `from`, `to` and the result are offsets in the whole block. */
  scan(from: number, to: number, visit: Visit): number {
    const { bytes, gaps } = this
    if (gaps.size === 0) return scanRecords(bytes, from, to, visit)
    let at = 0
    scanRecords(bytes, 0, bytes.length, (b, start, end, index, undoAt) => {
      if (at >= to || (at >= from && !visit(b, start, end, index, undoAt))) return false
      at += RECORD_PREFIX_BYTES + end - undoAt + (gaps.get(start)?.length ?? 0) + (gaps.get(end)?.length ?? 0)
      return true
    })
    return at
  }

  #crcOfBlock(crc32: BytesPort['crc32']): number {
    const { bytes } = this
    let crc = 0
    let from = 0
    for (const [at, gap] of this.gaps) {
      crc = joinCrcs(joinCrcs(crc, crc32(bytes, from, at), at - from), gap.crc, gap.length)
      from = at
    }
    return joinCrcs(crc, crc32(bytes, from, bytes.length), bytes.length - from)
  }

  /** Undo parts and changes alternate. Each begins with its length, and may end with a value. */
  #shortenRecords(gaps: readonly Gap[]): void {
    const { bytes } = this
    let removed = 0
    for (let at = 0, next = 0; next < gaps.length; at = changeEnd(bytes, at)) {
      const gap = gaps[next]!
      if (changeEnd(bytes, at) + removed !== gap.at + gap.length) continue
      writeU32(bytes, at, readU32(bytes, at) - gap.length)
      removed += gap.length
      next++
    }
  }
}
