// Outcomes that are too large for their log record continue in the records that follow it (PROTOCOL 5 R8). Such a chain
// takes effect whole or not at all. If its epoch ends before the last piece, its entries have no effect.
import { assert, RECORD_HEADER_BYTES, RUN_OUTCOMES, Writer, type Epoch, type RecordHeader } from '@coppice/protocol'
import { scanRecord, type Abort } from './supervision.ts'

/** A record with everything that its primary has noted for it. */
export interface CompleteRecord {
  readonly header: RecordHeader
  readonly bytes: Uint8Array
  readonly aborts: readonly Abort[]
  readonly outcomes: Uint8Array
}

export class ContinuedRecord {
  #held: { readonly record: Omit<CompleteRecord, 'outcomes'>; readonly pieces: Uint8Array[] } | undefined

  /** Whether a record of this epoch waits for further pieces. The state then lacks entries that are in the log. */
  isOpenIn(epoch: Epoch): boolean {
    return this.#held !== undefined && this.#held.record.header.epoch >= epoch
  }

  /** Takes the next record of the log. Returns the record that can be applied now, if there is one. */
  add(header: RecordHeader, bytes: Uint8Array): CompleteRecord | undefined {
    const { aborts, outcomes, isContinued } = scanRecord(header.firstIndex, bytes)
    if (bytes[RECORD_HEADER_BYTES] !== RUN_OUTCOMES) {
      this.abandon()
      if (!isContinued) return { header, bytes, aborts, outcomes }
      // The caller may reuse its buffer.
      const copy = new Uint8Array(bytes)
      this.#held = { record: { header, bytes: copy, aborts: scanRecord(header.firstIndex, copy).aborts }, pieces: [] }
    }
    assert(this.#held?.record.header.epoch === header.epoch, 'a piece of outcomes follows a record that continues')
    const { record, pieces } = this.#held
    pieces.push(new Uint8Array(outcomes))
    if (isContinued) return undefined
    this.#held = undefined
    const whole = new Writer(pieces.reduce((sum, { length }) => sum + length, 0))
    for (const piece of pieces) whole.raw(piece)
    return { ...record, outcomes: whole.view() }
  }

  /** Called when the log continues without the remaining pieces. */
  abandon(): void {
    this.#held = undefined
  }
}
