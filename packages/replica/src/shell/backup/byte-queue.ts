// Reads exact numbers of bytes from a stream of arbitrary pieces. It buffers at most one piece beyond the request.
import { uninitialized } from '@coppice/runtime/server'

export class ByteQueue {
  /** The number of bytes consumed so far. */
  taken = 0
  readonly #source: AsyncIterator<Uint8Array>
  #pieces: Uint8Array[] = []
  #length = 0

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source[Symbol.asyncIterator]()
  }

  /** Returns the next `length` bytes, or undefined if the stream ends first. */
  async take(length: number): Promise<Uint8Array | undefined> {
    while (this.#length < length) {
      const next = await this.#source.next()
      if (next.done === true) {
        this.taken += this.#length
        this.#pieces = []
        this.#length = 0
        return undefined
      }
      this.#pieces.push(next.value)
      this.#length += next.value.length
    }
    this.taken += length
    this.#length -= length
    const first = this.#pieces[0]
    if (first !== undefined && first.length >= length) return this.#cut(first, length)
    const bytes = uninitialized(length)
    for (let at = 0; at < length;) {
      const piece = this.#pieces[0]!
      const part = this.#cut(piece, Math.min(piece.length, length - at))
      bytes.set(part, at)
      at += part.length
    }
    return bytes
  }

  /** Removes and returns the start of the first piece. */
  #cut(piece: Uint8Array, length: number): Uint8Array {
    if (length === piece.length) this.#pieces.shift()
    else this.#pieces[0] = piece.subarray(length)
    return piece.subarray(0, length)
  }
}
