// Holds copies of records that are about to change while a snapshot is being captured (PROTOCOL 5). The copies are
// packed into a few reusable blocks, so that tens of thousands of copies per second create no work for the garbage
// collector.
import { Writer } from '@coppice/protocol'

/** A block accepts entries until it has this many bytes, and is emitted whole. */
const BLOCK_BYTES = 16_384
/** A block that a large value has grown beyond this size is not reused. */
const MAX_BYTES = 4 * BLOCK_BYTES

export class CopyOnWriteBuffer {
  readonly #full: Writer[] = []
  readonly #empty: Writer[] = []
  #open = emptyBlock()

  /** The writer for the next copied record. The whole record must be written to this one writer. */
  get out(): Writer {
    if (this.#open.length < BLOCK_BYTES) return this.#open
    this.#full.push(this.#open)
    this.#open = this.#empty.pop() ?? emptyBlock()
    return this.#open
  }

  /** Moves blocks to `out` until `out` has at least `maxBytes` bytes or no block is left. */
  giveTo(out: Writer, maxBytes: number): void {
    while (out.length < maxBytes) {
      let block = this.#full.pop()
      if (block === undefined) {
        if (this.#open.length === 0) return
        block = this.#open
        this.#open = this.#empty.pop() ?? emptyBlock()
      }
      out.raw(block.view())
      block.reset()
      if (block.buffer.length <= MAX_BYTES) this.#empty.push(block)
    }
  }
}

/**
 * Allocates a block with some extra capacity, so that a small entry that crosses BLOCK_BYTES does not make the buffer
 * grow.
 */
function emptyBlock(): Writer {
  return new Writer(BLOCK_BYTES + 1_024)
}
