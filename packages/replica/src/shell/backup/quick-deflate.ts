// Writes raw deflate (RFC 1951) for blocks that have much random data, such as encrypted or compressed values. zlib is
// slowest on such data, because it looks for a match at every byte. This encoder takes ever longer steps while it finds
// none, and copies the bytes between matches unchanged.
import { uninitialized } from '@coppice/runtime/server'

const WINDOW_BYTES = 32 * 1024
const MATCH = { min: 3, max: 258 }
/** Fewer literals than `min` are not worth the header of a stored block. */
const STORED = { min: 64, max: 0xffff }
const HASH_BITS = 13
/** The step grows by one byte after this many misses, up to a limit, so that text after random data is found. */
const STEP = { misses: 16, max: 31 }
/** zlib encodes matches and text better, so they may be only this much of the result, plus this part of the stored bytes. */
const MAX_CODED = { bytes: 1_024, part: 1 / 8 }
/** Bytes count as random if two of them are equal with at most this probability. Huffman codes would save under 8 %. */
const MAX_COLLISIONS = 1.5 / 256
/** With less random data than this, zlib is fast too, and misses fewer copies of it. */
const MIN_STORED_PART = 0.45
const END_OF_BLOCK = 256

/** Returns undefined if zlib would give a clearly smaller result. The result may be longer than `bytes`. */
export function deflateIfRandom(bytes: Uint8Array): Uint8Array | undefined {
  const { length } = bytes
  const view = new DataView(bytes.buffer, bytes.byteOffset, length)
  const out = new DeflateWriter(length)
  const lastAt = new Int32Array(1 << HASH_BITS)
  const counts = new Uint32Array(256)
  let done = 0
  for (let at = 1, misses = 0; at + 4 <= length;) {
    const word = view.getInt32(at, true)
    const slot = Math.imul(word, 0x9e37_79b1) >>> (32 - HASH_BITS)
    const distance = at - lastAt[slot]!
    lastAt[slot] = at
    if (distance > WINDOW_BYTES || view.getInt32(at - distance, true) !== word) {
      if (at - done >= STORED.min) counts[word & 0xff]!++
      at += Math.min(STEP.max, 1 + Math.trunc(misses++ / STEP.misses))
      continue
    }
    let end = at + 4
    while (end + 4 <= length && view.getInt32(end, true) === view.getInt32(end - distance, true)) end += 4
    while (end < length && bytes[end] === bytes[end - distance]) end++
    while (at > done && at > distance && bytes[at - 1] === bytes[at - 1 - distance]) at--
    out.literals(bytes, done, at)
    out.match(end - at, distance)
    if (out.length - out.storedBytes > MAX_CODED.bytes + MAX_CODED.part * out.storedBytes) return undefined
    at = done = end
    misses = 0
  }
  const total = counts.reduce((sum, count) => sum + count)
  if (counts.reduce((sum, count) => sum + count * (count - 1), 0) >= MAX_COLLISIONS * total ** 2) return undefined
  out.literals(bytes, done, length)
  return out.storedBytes < MIN_STORED_PART * length ? undefined : out.finish()
}

/** Writes stored blocks, and blocks with the fixed Huffman codes. Between two calls, one of the latter is open. */
class DeflateWriter {
  length = 0
  storedBytes = 0
  readonly #buffer: Uint8Array
  #bits = 0
  #count = 0

  constructor(inputBytes: number) {
    // No encoding takes more than nine bits for a byte.
    this.#buffer = uninitialized(Math.ceil((inputBytes * 9) / 8) + 16)
    this.#beginFixed()
  }

  literals(bytes: Uint8Array, from: number, to: number): void {
    while (to - from >= STORED.min) {
      this.#store(bytes.subarray(from, (from = Math.min(to, from + STORED.max))), false)
      this.#beginFixed()
    }
    while (from < to) this.#symbol(bytes[from++]!)
  }

  match(length: number, distance: number): void {
    const distanceBits = Math.max(0, 30 - Math.clz32(distance - 1))
    while (length > 0) {
      const part = length <= MATCH.max ? length : Math.min(MATCH.max, length - MATCH.min)
      const lengthBits = Math.max(0, 29 - Math.clz32(part - MATCH.min))
      if (part === MATCH.max) this.#symbol(285)
      else {
        this.#symbol(257 + 4 * lengthBits + ((part - MATCH.min) >> lengthBits))
        this.#write(part - MATCH.min, lengthBits)
      }
      this.#code(2 * distanceBits + ((distance - 1) >> distanceBits), 5)
      this.#write(distance - 1, distanceBits)
      length -= part
    }
  }

  finish(): Uint8Array {
    this.#store(new Uint8Array(0), true)
    return this.#buffer.subarray(0, this.length)
  }

  #beginFixed(): void {
    this.#write(0b010, 3)
  }

  #store(bytes: Uint8Array, isLast: boolean): void {
    this.#symbol(END_OF_BLOCK)
    this.#write(isLast ? 1 : 0, 3)
    this.#write(0, -this.#count & 7)
    this.#write(bytes.length, 16)
    this.#write(~bytes.length, 16)
    this.#buffer.set(bytes, this.length)
    this.length += bytes.length
    this.storedBytes += bytes.length
  }

  /** The table of section 3.2.6. */
  #symbol(symbol: number): void {
    if (symbol < 144) this.#code(0x30 + symbol, 8)
    else if (symbol < 256) this.#code(0x190 + symbol - 144, 9)
    else if (symbol < 280) this.#code(symbol - 256, 7)
    else this.#code(0xc0 + symbol - 280, 8)
  }

  /** Unlike other numbers, a Huffman code begins with its highest bit. */
  #code(code: number, count: number): void {
    let reversed = 0
    for (let bit = 0; bit < count; bit++) reversed = (reversed << 1) | ((code >> bit) & 1)
    this.#write(reversed, count)
  }

  /** Writes the lowest `count` bits of `value`. */
  #write(value: number, count: number): void {
    this.#bits |= (value & ((1 << count) - 1)) << this.#count
    for (this.#count += count; this.#count >= 8; this.#count -= 8) {
      this.#buffer[this.length++] = this.#bits
      this.#bits >>>= 8
    }
  }
}
