// Scans the journal on behalf of one query at a time (PROTOCOL 9). A scan stops when the query has used up its share
// of work, or when it reaches a block that is on the disk. The query is then repeated, and its search continues.
import { CHANGE_HEADER_BYTES, changeTopicEnd, EMPTY_BYTES, type Index } from '@coppice/protocol'
import { mayHold, mayMatch, probeOf, probeOfNames, type Block, type Journal, type Position } from '@coppice/replica'
import { compareBytes } from '../../table/compare-bytes.ts'
import { countWork, VISIT_WORK } from '../../table/work.ts'
import { STREAM_KEYS } from '../../wire/changes.ts'
import { commonPrefix, spanContains, type Span } from '../../wire/etcd/model.ts'

/** The records that one query may examine, which takes about a millisecond. */
const RECORDS_PER_QUERY = 16_384
/** Testing a block's summary takes as long as examining this many records. */
const RECORDS_PER_SUMMARY = 4

/** Receives a record whose undo part is b[undoAt, start). Returning false ends the scan before this record. */
export type VisitUndo = (b: Uint8Array, undoAt: number, start: number, index: Index) => boolean

export class KeyScanner {
  /** The records that the current query may still examine. */
  left = 0
  readonly #journal: Journal

  constructor(journal: Journal) {
    this.#journal = journal
  }

  beginQuery(): void {
    this.left = RECORDS_PER_QUERY
  }

  /**
   * Visits the records in [from, to) that have an undo part and a key in the span, and returns the position at which
   * it stopped. It stops only between blocks, unless `visit` ends it. With `skipped`, a block that would have to be read
   * although it only overwrites keys of the span is added to that list instead.
   */
  scan(from: Position, to: Position, span: Span, visit: VisitUndo, skipped?: Block[]): Position {
    const journal = this.#journal
    const probe = probeOf(STREAM_KEYS, commonPrefix(span), span.single)
    // A block that changes names in the span matches both probes, and a filter is seldom wrong about both.
    const namesProbes = skipped && [EMPTY_BYTES, commonPrefix(span)].map((prefix) => probeOfNames(STREAM_KEYS, prefix))
    let position = Math.max(from, journal.start)
    while (position < to && this.left > 0) {
      this.left -= RECORDS_PER_SUMMARY
      countWork(RECORDS_PER_SUMMARY * VISIT_WORK)
      const block = journal.blockAt(position)
      const end = Math.min(to, block.at + block.length)
      const isNeeded = mayMatch(block, probe) && mayHoldKeys(block, span)
      const needsRead = isNeeded && block.bytes === undefined && block.outline === undefined
      if (needsRead && position === block.at && namesProbes?.some((each) => !mayMatch(block, each)))
        skipped!.push(block)
      else if (isNeeded) {
        const stop = journal.search(block, position, end, (b, start, _end, index, undoAt) => {
          this.left--
          countWork(VISIT_WORK)
          if (undoAt === start) return true
          const isOther = !spanContains(span, b, start + CHANGE_HEADER_BYTES, changeTopicEnd(b, start))
          return isOther || visit(b, undoAt, start, index)
        })
        if (stop === undefined || stop < end) return stop ?? position
      }
      position = end
    }
    return position
  }
}

/** Returns false if the block is known to have no undo part of a key in the span. */
function mayHoldKeys(block: Block, span: Span): boolean {
  const { start } = span
  // Some key with a prefix lies in the span if the prefix itself does, or if the span's first key has that prefix.
  const overlaps = (name: Uint8Array, length: number): boolean =>
    name[0] === STREAM_KEYS &&
    (spanContains(span, name, 1, length) ||
      compareBytes(name, 1, length, start, 0, Math.min(start.length, length - 1)) === 0)
  return block.undoBytes > 0 && mayHold(block, overlaps)
}

/** Compares the topic of the change at `start` with a key. */
export function compareTopic(b: Uint8Array, start: number, key: Uint8Array): number {
  return compareBytes(b, start + CHANGE_HEADER_BYTES, changeTopicEnd(b, start), key, 0, key.length)
}
