// The records of a supervised machine carry the outcomes of their entries (PROTOCOL 5 R7). Outcomes that do not fit continue
// in further records. Such a chain is sent through a window, and commits as a whole (R8).
import { EMPTY_BYTES, MAX_RECORD_BYTES, type Index } from '@coppice/protocol'
import type { Services } from '../../services/services.ts'
import type { Supervision } from '../../state/supervision.ts'
import type { Tail, TailRecord } from '../../storage/log/log.ts'
import type { OpenRecord } from '../../storage/log/open-record.ts'
import { REPLICATION } from '../../tuning.ts'

type Needs = Pick<Services, 'due' | 'log'>

export type ClosedRecord = Pick<TailRecord, 'firstIndex' | 'end' | 'bytes' | 'openedAt'>

export class Chains {
  unsentBytes = 0
  readonly #s: Needs
  readonly #open: OpenRecord
  readonly #tail: Tail
  readonly #send: (record: ClosedRecord) => void
  /** The ranges [from, to) of the uncommitted chains, oldest first. */
  readonly #ranges: { readonly from: Index; readonly to: Index }[] = []
  /** The closed records that wait until the window has room for them. */
  readonly #unsent: ClosedRecord[] = []

  constructor(s: Needs, open: OpenRecord, tail: Tail, send: (record: ClosedRecord) => void) {
    this.#s = s
    this.#open = open
    this.#tail = tail
    this.#send = send
  }

  /** Whether a new record may be sent at once. Otherwise it must be enqueued. */
  get isEmpty(): boolean {
    return this.#unsent.length === 0 && this.#ranges.length === 0
  }

  /** Applies the entries of the open record, and adds their outcomes. Each further record takes one index. */
  applyAndClose(supervision: Supervision, closeRecord: () => void): void {
    const { due, log } = this.#s
    const open = this.#open
    due.settle()
    for (const { index, bytes } of supervision.takeAborts()) open.abort(index, bytes)
    const outcomes = supervision.outcomes?.take() ?? EMPTY_BYTES
    const pieceBytes = supervision.outcomes?.pieceBytes ?? MAX_RECORD_BYTES
    // A record with a large operation may already fill a message.
    const first = open.length > MAX_RECORD_BYTES ? 0 : pieceBytes
    const pieces = Math.ceil(Math.max(0, outcomes.length - first) / pieceBytes)
    if (pieces > 0) this.#ranges.push({ from: open.firstIndex, to: log.nextIndex + pieces })
    if (outcomes.length > 0) open.outcomes(outcomes.subarray(0, first), pieces > 0)
    closeRecord()
    for (let at = first; at < outcomes.length; at += pieceBytes) {
      open.begin(log.nextIndex++, open.elapsedMs, open.openedAt)
      open.outcomes(outcomes.subarray(at, at + pieceBytes), at + pieceBytes < outcomes.length)
      open.barrier()
      closeRecord()
    }
    this.fillWindow()
  }

  enqueue(record: ClosedRecord): void {
    this.#unsent.push(record)
    this.unsentBytes += record.bytes.length
  }

  fillWindow(): void {
    while (this.#unsent.length > 0 && this.#tail.bytes < REPLICATION.chainWindowBytes) {
      const record = this.#unsent.shift()!
      this.unsentBytes -= record.bytes.length
      this.#send(record)
    }
  }

  /** Forgets the chains that end by `durable`, and returns the highest index up to it that is inside no chain. */
  wholeUpTo(durable: Index): Index {
    while (this.#ranges.length > 0 && this.#ranges[0]!.to <= durable) this.#ranges.shift()
    return this.#ranges.length === 0 ? durable : Math.min(durable, this.#ranges[0]!.from)
  }

  clear(): void {
    this.#ranges.length = this.#unsent.length = this.unsentBytes = 0
  }
}
