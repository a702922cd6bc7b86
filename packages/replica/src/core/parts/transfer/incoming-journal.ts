// Writes the journal that arrives with a snapshot (PROTOCOL 5) into new files. The replica's own journal stays intact
// until the snapshot is installed. Those of its blocks that the new journal lists too are kept (H2).
import { DecodeError, Reader } from '@coppice/protocol'
import type { JournalIo } from '../../journal/journal-io.ts'
import type { Journal } from '../../journal/journal.ts'
import { decodeMark, encodeMark, markFrom, storedEnd, type Block, type JournalMark } from '../../journal/mark.ts'
import type { Position } from '../../journal/record.ts'

export class IncomingJournal {
  /** The number of chunks that have arrived, and the size of the mark and the records in them. */
  chunks = 0
  bytes = 0
  /** The journal's mark, once it has arrived. */
  mark: Uint8Array | undefined
  readonly #io: JournalIo
  readonly #own: Journal
  readonly #id: number
  readonly #maxBytes: number
  /** The position from which the journal is kept. */
  #start: Position = 0
  /** The blocks that the replica's own journal has too. The range ends where the received bytes begin, or earlier. */
  #shared = { from: 0, to: 0 }
  /** Pieces that arrived before an earlier one. There are at most as many as can be in flight. */
  readonly #early = new Map<number, { readonly body: Uint8Array; readonly written: () => void }>()
  #next = 0

  /** Only the newest `maxBytes` are kept beside the shared blocks, because a full disk would stop the store. */
  constructor(io: JournalIo, own: Journal, id: number, maxBytes: number) {
    this.#maxBytes = maxBytes
    this.#io = io
    this.#own = own
    this.#id = id
  }

  /** Accepts each chunk once, in any order. Throws a DecodeError for malformed data. */
  add(chunk: Uint8Array, written: () => void): void {
    const r = new Reader(chunk, 1)
    const number = r.u32()
    this.chunks++
    this.bytes += r.end - r.at - (number === 0 ? 0 : 8)
    if (number < this.#next || this.#early.has(number))
      throw new DecodeError(`piece ${number} of a journal is repeated`)
    // The receive window bounds the early pieces, so they do not count as waiting for the disk.
    if (number !== this.#next) {
      this.#early.set(number, { body: r.rest(), written: () => undefined })
      return written()
    }
    this.#early.set(number, { body: r.rest(), written })
    for (let next = this.#early.get(this.#next); next !== undefined; next = this.#early.get(this.#next)) {
      this.#early.delete(this.#next)
      this.#write(this.#next++, next.body, next.written)
    }
  }

  /** Calls `then` when everything that was added is durable. */
  sync(then: () => void): void {
    const from = Math.max(this.#shared.from, this.#start)
    const { to } = this.#shared
    // After a failure, the blocks are missing, and are fetched like all others.
    if (from < to) this.#io.request({ op: 'link', id: this.#id, source: this.#own.id!, from, to })
    this.#io.request({ op: 'sync', id: this.#id }, then)
  }

  discard(): void {
    this.#io.request({ op: 'drop', id: this.#id, below: Number.MAX_SAFE_INTEGER })
  }

  #write(number: number, body: Uint8Array, written: () => void): void {
    if (number === 0) {
      const whole = decodeMark(body)
      const { from, to } = (this.#shared = sharedRange(this.#own, whole))
      const fitsFrom = storedEnd(whole) - this.#maxBytes
      const kept = markFrom(whole, fitsFrom <= to ? Math.min(from, fitsFrom) : fitsFrom)
      this.#start = kept.start
      this.mark = encodeMark({ ...kept, id: this.#id })
      return written()
    }
    const r = new Reader(body)
    const at = r.u53()
    this.#shared.to = Math.min(this.#shared.to, at)
    const skipped = Math.max(0, this.#start - at)
    const bytes = r.rest().subarray(skipped)
    if (bytes.length === 0) return written()
    this.#io.request({ op: 'append', id: this.#id, at: at + skipped, bytes }, written)
  }
}

/** Returns the first run of the mark's complete blocks that `own` has written at the same positions. */
function sharedRange(own: Journal, { blocks, open }: JournalMark): { from: Position; to: Position } {
  const isShared = (block: Block): boolean => {
    if (block === open || block.at < own.start || block.at >= own.writtenTo) return false
    const { at, length, firstIndex, crc } = own.blockAt(block.at)
    return at === block.at && length === block.length && firstIndex === block.firstIndex && crc === block.crc
  }
  const from = blocks.find(isShared)?.at ?? 0
  let to = from
  for (const block of blocks) if (block.at === to && isShared(block)) to += block.length
  return { from, to }
}
