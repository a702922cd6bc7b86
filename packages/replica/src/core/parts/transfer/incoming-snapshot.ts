// Tracks which chunks of a snapshot have been requested and which have arrived (PROTOCOL 5). A bounded number of bytes
// is in flight at a time, and chunks may arrive in any order. Only missing chunks are requested again, with the same
// request id, so that the source recognizes the retry.
import { assert, RangeCounter, TRANSFER_WINDOW_BYTES, TRANSFER_WRITING_BYTES } from '@coppice/protocol'
import type { SnapshotOrigin } from '../../stored.ts'
import { TRANSFER } from '../../tuning.ts'

export class IncomingSnapshot {
  /** The name under which the snapshot is stored on this replica's disk. */
  readonly ownId: string
  /** The snapshot's description from its first chunk. */
  readonly origin: SnapshotOrigin
  /** The group's version at the snapshot's index. */
  readonly version: string
  readonly #received = new RangeCounter(0)
  /** All chunks below this number have been requested. */
  #asked = 0
  #writing = 0
  readonly #firstToken: number
  /**
   * The maximum number of chunks in flight (R6), and the maximum number of chunks that wait to be written to this disk.
   */
  readonly #mostUnderWay: number
  readonly #mostWriting: number

  /** Chunk `n` is requested with the request id `firstToken + n`. */
  constructor(ownId: string, origin: SnapshotOrigin, version: string, firstToken: number) {
    this.ownId = ownId
    this.origin = origin
    this.version = version
    this.#firstToken = firstToken
    const usualBytes = Math.max(1, origin.totalBytes / Math.max(1, origin.chunks))
    this.#mostUnderWay = chunksOf(TRANSFER_WINDOW_BYTES / usualBytes)
    this.#mostWriting = chunksOf(TRANSFER_WRITING_BYTES / usualBytes)
  }

  get complete(): boolean {
    return this.#received.low === this.origin.chunks
  }

  /** The approximate size of the chunks that have not arrived. */
  get missingBytes(): number {
    return this.origin.totalBytes * (1 - this.#received.low / this.origin.chunks)
  }

  /** The exclusive end of the range of request ids for this snapshot. */
  get tokensEnd(): number {
    return this.#firstToken + this.origin.chunks
  }

  /** The id of the request for a chunk. */
  tokenOf(chunk: number): number {
    return this.#firstToken + chunk
  }

  /** Records chunks that are already on the disk. */
  found(chunks: readonly number[]): void {
    for (const chunk of chunks) this.#received.add(chunk, chunk + 1)
  }

  /**
   * Records a chunk that is about to be written. Returns false if it has arrived before or does not belong to this
   * snapshot.
   */
  take(chunk: number): boolean {
    if (chunk >= this.origin.chunks || !this.#received.add(chunk, chunk + 1)) return false
    this.#writing++
    return true
  }

  /** Called when a chunk has been written. */
  written(): void {
    assert(this.#writing > 0, 'a chunk is written once')
    this.#writing--
  }

  /** Returns the next chunk to request, or undefined if enough are in flight. */
  next(): number | undefined {
    const { low } = this.#received
    // Skips chunks that arrived unrequested or with the first answer.
    while (this.#asked < this.origin.chunks && this.#received.has(this.#asked, this.#asked + 1)) this.#asked++
    const full = this.#asked - low >= this.#mostUnderWay || this.#writing > this.#mostWriting
    if (full || this.#asked >= this.origin.chunks) return undefined
    return this.#asked++
  }

  /** The chunks that were requested and have not arrived. */
  missing(): number[] {
    const chunks: number[] = []
    for (const [from, to] of this.#received.holes(this.#asked))
      for (let chunk = from; chunk < to; chunk++) chunks.push(chunk)
    return chunks
  }
}

function chunksOf(window: number): number {
  return Math.min(TRANSFER.maxChunks, Math.max(TRANSFER.minChunks, Math.floor(window)))
}
