// A running checksum of the writes of one command. Replicas compare checksums to detect nondeterministic commands.
import { readU32 } from '@coppice/protocol'
import { MAX_LEAF_BYTES } from '../data/data.js'

const double = new Float64Array(1)
const doubleWords = new Int32Array(double.buffer)

export class Checksum {
  #sum = 1

  get value(): number {
    return this.#sum >>> 0
  }

  word(word: number): void {
    const mixed = Math.imul(this.#sum ^ word, 0x9e3779b1)
    this.#sum = (mixed ^ (mixed >>> 15)) + 1
  }

  bytes(bytes: Uint8Array): void {
    this.word(bytes.length)
    let i = 0
    for (; i + 4 <= bytes.length; i += 4) this.word(readU32(bytes, i))
    for (; i < bytes.length; i++) this.word(bytes[i]!)
  }

  /** Adds a primitive value to the checksum. All objects add the same constant, whatever they contain. */
  add(value: unknown): void {
    if (typeof value === 'number') {
      double[0] = Number.isNaN(value) ? NaN : value
      this.word(doubleWords[0]!)
      this.word(doubleWords[1]!)
    } else if (typeof value === 'string') {
      this.word(~value.length)
      // Skip the characters of a string that is too long to be stored. Reading them would make V8 flatten the string,
      // and the result may not fit into the heap.
      if (value.length <= MAX_LEAF_BYTES) for (let i = 0; i < value.length; i++) this.word(value.charCodeAt(i))
    } else if (typeof value === 'bigint') this.add(`${value.toString(16)}n`)
    else this.word(value === undefined ? 1 : value === null ? 2 : value === true ? 3 : value === false ? 4 : 5)
  }
}
