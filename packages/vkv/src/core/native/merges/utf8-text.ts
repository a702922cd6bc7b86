// A stored UTF-8 value that is read as text. The value is divided into blocks, and only the blocks that are read are
// decoded. A changed value is assembled from the bytes of the old one. The block boundaries affect only speed, never a
// result.
import { type Delta, firstAbove, type IndexedText, MemberIndex } from '@coppice/mergeable/core'
import { encodeUtf8, type BytesPort, type Index } from '@coppice/protocol'

/** A block has between half and twice this many bytes, except the last one. */
const BLOCK_BYTES = 1_024

export class Utf8Text implements IndexedText {
  readonly bytes: Uint8Array
  readonly index: MemberIndex
  /** The indexes of some recent versions of the value, newest first. */
  readonly earlier: { readonly version: Index; readonly index: MemberIndex }[] = []
  readonly #port: BytesPort
  /** The start of each block and the end of the last, in characters and in bytes. */
  #charStarts = [0]
  #byteStarts = [0]
  /** The block that was read last. */
  #block = { number: 0, start: 0, text: '' }

  private constructor(port: BytesPort, bytes: Uint8Array, index: MemberIndex) {
    this.#port = port
    this.bytes = bytes
    this.index = index
  }

  /** Reads valid UTF-8, which must not change while the text is in use. */
  static of(port: BytesPort, bytes: Uint8Array): Utf8Text {
    return new Utf8Text(port, bytes, new MemberIndex()).#finished()
  }

  get length(): number {
    return this.#charStarts.at(-1)!
  }

  charCodeAt(at: number): number {
    const { start, text } = this.#blockAt(at)
    return text.charCodeAt(at - start)
  }

  slice(start: number, end: number): string {
    if (start >= end) return ''
    const first = this.#blockAt(start)
    if (end <= first.start + first.text.length) return first.text.slice(start - first.start, end - first.start)
    const byteEnd = this.#byteStarts[firstAbove(this.#charStarts, end - 1)]!
    const blocks = this.#port.utf8(this.bytes, this.#byteStarts[first.number]!, byteEnd)
    return blocks.slice(start - first.start, end - first.start)
  }

  /** The same text in another buffer with the same content. */
  over(bytes: Uint8Array): Utf8Text {
    const text = new Utf8Text(this.#port, bytes, this.index)
    text.#charStarts = this.#charStarts
    text.#byteStarts = this.#byteStarts
    return text
  }

  /** Applies the `splice` of a merge, which never separates a surrogate pair. `index` is that of the result. */
  spliced(splice: Delta, index: MemberIndex): Utf8Text {
    const sources = splice.map((part) =>
      typeof part === 'string'
        ? encodeUtf8(this.#port, part)
        : this.bytes.subarray(this.#byteAt(part[0]), this.#byteAt(part[0] + part[1])),
    )
    const bytes = new Uint8Array(sources.reduce((sum, { length }) => sum + length, 0))
    const next = new Utf8Text(this.#port, bytes, index)
    const starts = this.#charStarts
    let [char, byte] = [0, 0]
    for (const [i, part] of splice.entries()) {
      const source = sources[i]!
      bytes.set(source, byte)
      if (typeof part !== 'string') {
        const shift = byte - (source.byteOffset - this.bytes.byteOffset)
        for (let n = firstAbove(starts, part[0]); n < starts.length && starts[n]! < part[0] + part[1]; n++)
          next.#beginBlock(starts[n]! - part[0] + char, this.#byteStarts[n]! + shift)
      }
      char += typeof part === 'string' ? part.length : part[1]
      byte += source.length
    }
    return next.#finished()
  }

  #blockAt(at: number): { readonly number: number; readonly start: number; readonly text: string } {
    const block = this.#block
    if (at >= block.start && at < block.start + block.text.length) return block
    const number = firstAbove(this.#charStarts, at) - 1
    const text = this.#port.utf8(this.bytes, this.#byteStarts[number]!, this.#byteStarts[number + 1]!)
    return (this.#block = { number, start: this.#charStarts[number]!, text })
  }

  #byteAt(at: number): number {
    if (at === this.length) return this.bytes.length
    const { number, start, text } = this.#blockAt(at)
    return this.#byteStarts[number]! + this.#port.utf8Length(text.slice(0, at - start))
  }

  /** Begins a block at a known position, unless the previous block would be too short. */
  #beginBlock(char: number, byte: number): void {
    this.#divideUntil(byte)
    if (byte - this.#byteStarts.at(-1)! < BLOCK_BYTES / 2) return
    this.#charStarts.push(char)
    this.#byteStarts.push(byte)
  }

  #divideUntil(byte: number): void {
    while (byte - this.#byteStarts.at(-1)! > 2 * BLOCK_BYTES) {
      let end = this.#byteStarts.at(-1)! + BLOCK_BYTES
      while ((this.bytes[end]! & 0xc0) === 0x80) end++
      this.#endBlock(end)
    }
  }

  #endBlock(byte: number): void {
    this.#charStarts.push(this.length + this.#port.utf8(this.bytes, this.#byteStarts.at(-1)!, byte).length)
    this.#byteStarts.push(byte)
  }

  #finished(): this {
    this.#divideUntil(this.bytes.length)
    this.#endBlock(this.bytes.length)
    return this
  }
}
