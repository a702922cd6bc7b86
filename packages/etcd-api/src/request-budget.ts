// Limits the memory used by requests that are still arriving. The limit is needed because the senders of these requests
// may not be authenticated yet.
import { MAX_VALUE_BYTES } from '@coppice/protocol'
import { tooManyRequests } from './errors.js'

/** The largest request over gRPC: the largest value, with room for its key and the other fields. */
export const MAX_REQUEST_BYTES = MAX_VALUE_BYTES + 64 * 1024
/** The limit for all incomplete requests of this process together. */
const MAX_HELD_BYTES = 8 * MAX_REQUEST_BYTES
/** Requests up to this size are always admitted, so large uploads cannot lock out ordinary calls. */
const SMALL_REQUEST_BYTES = 16 * 1024

let heldBytes = 0

/** The chunks of one incomplete request. */
export class RequestBuffer {
  #chunks: Buffer[] = []
  #length = 0

  get length(): number {
    return this.#length
  }

  /** Appends a chunk. Throws if this request is large and all incomplete requests together exceed the memory limit. */
  add(chunk: Buffer): void {
    this.#chunks.push(chunk)
    this.#length += chunk.length
    heldBytes += chunk.length
    if (heldBytes > MAX_HELD_BYTES && this.#length > SMALL_REQUEST_BYTES)
      throw tooManyRequests('too many large requests are arriving at once')
  }

  /** Returns the buffered bytes, which then no longer count toward the process's memory limit for requests. */
  take(): Buffer {
    const chunks = this.#chunks
    this.release()
    return chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks)
  }

  release(): void {
    heldBytes -= this.#length
    this.#chunks = []
    this.#length = 0
  }
}
