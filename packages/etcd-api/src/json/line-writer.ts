// Writes the responses of a JSON stream, each as one HTTP chunk. OpenStack's etcd3gw parses every chunk as one JSON value.
import type { ServerResponse } from '../node-types.js'
import { linesOf } from './lines.js'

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
    return this.#writeHeld()
  }

  #writeLines(bytes: Uint8Array): boolean {
    let hasSpace = true
    for (const line of linesOf(bytes)) hasSpace = this.#response.write(line)
    return hasSpace
  }

  /** Node makes a chunk of each write. Joining the parts would copy what all watchers share, so this frames them itself. */
  #writeHeld(): boolean {
    const response = this.#response
    const { chunkedEncoding } = response
    const held = this.#held.splice(0)
    const parts = chunkedEncoding ? [`${this.#heldBytes.toString(16)}\r\n`, ...held, '\r\n'] : held
    this.#heldBytes = 0
    let hasSpace = true
    response.chunkedEncoding = false
    for (const part of parts) hasSpace = response.write(part)
    response.chunkedEncoding = chunkedEncoding
    return hasSpace
  }
}
