// Limits the memory used by requests that are still arriving. The limit is needed because the senders of these requests
// may not be authenticated yet.
import { MAX_VALUE_BYTES } from '@coppice/protocol'
import { tooManyRequests, type EtcdError } from './errors.ts'

/** The largest request over gRPC: the largest value, with room for its key and the other fields. */
export const MAX_REQUEST_BYTES = MAX_VALUE_BYTES + 64 * 1024
/** The limit for all incomplete requests of this process together. */
const MAX_HELD_BYTES = 8 * MAX_REQUEST_BYTES
/** Requests up to this size are always admitted, so large uploads cannot lock out ordinary calls. */
const SMALL_REQUEST_BYTES = 16 * 1024

let heldBytes = 0

const EMPTY = Buffer.alloc(0)

/** The size of the largest request that can be admitted now. */
export function spaceForRequest(): number {
  return Math.max(SMALL_REQUEST_BYTES, MAX_HELD_BYTES - heldBytes)
}

export function tooManyLargeRequests(): EtcdError {
  return tooManyRequests('too many large requests are arriving at once')
}

/** The bytes of one incomplete request. They are copied, because a view would keep its whole chunk in memory. */
export class RequestBuffer {
  #buffer: Buffer = EMPTY
  #length = 0

  get length(): number {
    return this.#length
  }

  /** Appends a chunk. Throws if this request is large and all incomplete requests together exceed the memory limit. */
  add(chunk: Uint8Array): void {
    const length = this.#length + chunk.length
    if (heldBytes + chunk.length > MAX_HELD_BYTES && length > SMALL_REQUEST_BYTES) throw tooManyLargeRequests()
    if (length > this.#buffer.length) {
      const larger = Buffer.allocUnsafe(Math.max(length, Math.ceil(1.5 * this.#buffer.length)))
      this.#buffer.copy(larger, 0, 0, this.#length)
      this.#buffer = larger
    }
    this.#buffer.set(chunk, this.#length)
    this.#length = length
    heldBytes += chunk.length
  }

  /** Makes `bytes` the content of this empty buffer, without a copy. They must fit `spaceForRequest`. */
  hold(bytes: Buffer): Buffer {
    this.#length = bytes.length
    heldBytes += bytes.length
    return (this.#buffer = bytes)
  }

  /** Returns the buffered bytes, which then no longer count toward the process's memory limit for requests. */
  take(): Buffer {
    const bytes = this.#buffer.subarray(0, this.#length)
    this.release()
    return bytes
  }

  release(): void {
    heldBytes -= this.#length
    this.#buffer = EMPTY
    this.#length = 0
  }
}
