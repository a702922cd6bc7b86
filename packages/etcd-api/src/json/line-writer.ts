// Writes the responses of a JSON stream, each as one HTTP chunk. OpenStack's etcd3gw parses every chunk as one JSON value.
import type { ServerResponse } from '../node-types.ts'
import { linesOf } from './lines.ts'

/** A chunk begins with its size, so its parts must be held until the last one. A longer response takes several chunks. */
const MAX_HELD_BYTES = 12 * 1024 * 1024

export class LineWriter {
  /** Whether a line has been sent in part. An error cannot be reported then. */
  isInsideLine = false
  readonly #response: ServerResponse
  readonly #held: Uint8Array[] = []
  #heldBytes = 0

  constructor(response: ServerResponse) {
    this.#response = response
  }

  /**
   * Takes whole lines, or a part of one line, after the response's head. Returns false if the caller must wait for the
   * response to drain.
   */
  write(bytes: Uint8Array, endsLine: boolean): boolean {
    if (endsLine && this.#held.length === 0 && !this.isInsideLine) return this.#writeLines(bytes)
    this.#held.push(bytes)
    this.#heldBytes += bytes.length
    if (!endsLine && !this.isInsideLine && this.#heldBytes < MAX_HELD_BYTES) return true
    this.isInsideLine = !endsLine
    this.#heldBytes = 0
    return this.#writeChunk(this.#held.splice(0))
  }

  /** Takes one whole line. Its result is that of `write`. */
  writeText(line: string): boolean {
    return this.#writeChunk([Buffer.from(line)])
  }

  #writeLines(bytes: Uint8Array): boolean {
    let hasSpace = true
    for (const line of linesOf(bytes)) hasSpace = this.#writeChunk([line])
    return hasSpace
  }

  /**
   * Frames the parts as one chunk, without copying what all watchers share. Node would join the writes of one tick into
   * a chunk. It holds those back meanwhile, so no line of the stream may be left to it.
   */
  #writeChunk(parts: readonly Uint8Array[]): boolean {
    const response = this.#response
    const { chunkedEncoding } = response
    const size = parts.reduce((sum, { length }) => sum + length, 0)
    let hasSpace = true
    response.chunkedEncoding = false
    for (const part of chunkedEncoding ? [`${size.toString(16)}\r\n`, ...parts, '\r\n'] : parts)
      hasSpace = response.write(part)
    response.chunkedEncoding = chunkedEncoding
    return hasSpace
  }
}
