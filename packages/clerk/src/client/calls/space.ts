// The buffer into which operations are encoded and from which they are sent. It is allocated in chunks. Each operation
// is preceded by its length, so consecutive operations already form the body of a network frame. A chunk stays in
// memory while any call refers to it.
import { EMPTY_BYTES, writeU32 } from '@coppice/protocol'
import type { Decode, Space } from '../api.ts'
import { type Call, type CallOwner, newCall } from './call.ts'

const CHUNK_BYTES = 64 * 1024
/**
 * An operation larger than this many bytes gets its own buffer, because such operations would leave chunks half empty.
 */
const LARGE_BYTES = 8 * 1024
const LENGTH_BYTES = 4

export class CallSpace implements Space {
  buffer: Uint8Array = EMPTY_BYTES
  /** The offset of the operation that is being encoded. */
  start = 0
  #chunk: Uint8Array = EMPTY_BYTES
  /** The first free offset in the chunk. */
  #free = 0

  begin(bytes: number): number {
    const need = LENGTH_BYTES + bytes
    if (bytes > LARGE_BYTES) {
      this.buffer = new Uint8Array(need)
      return (this.start = LENGTH_BYTES)
    }
    if (this.#free + need > this.#chunk.length) {
      this.#chunk = new Uint8Array(CHUNK_BYTES)
      this.#free = 0
    }
    this.buffer = this.#chunk
    return (this.start = this.#free + LENGTH_BYTES)
  }

  /** Creates a call for the operation that `begin` started and that ends at `end`. */
  take<T, C>(owner: CallOwner, end: number, decode: Decode<T, C>, context: C): { promise: Promise<T>; call: Call } {
    const { buffer, start } = this
    writeU32(buffer, start - LENGTH_BYTES, end - start)
    if (buffer === this.#chunk) this.#free = end
    const made = newCall<T>(owner, buffer, start, end)
    const { call } = made
    call.framed = true
    call.decode = decode
    call.context = context
    return made
  }
}
