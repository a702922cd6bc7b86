// Evaluates the JSON conditions of one operation (PROTOCOL 9), within a limit on the bytes that it parses.
import type { KeyStore } from '../../store/key-store.ts'
import { countWork } from '../../table/work.ts'
import { jsonTextOf } from './json-text.ts'
import { sameJson } from './same-json.ts'

/** The stored and compared bytes that one operation may parse. It decides replies, so a change needs a new version. */
export const MAX_PARSED_BYTES = 256 * 1024
/** Parsing 2^2 bytes is one unit of work. */
const PARSED_BYTES_SHIFT = 2

export class JsonComparer {
  readonly #store: KeyStore
  #parsedBytes = 0

  constructor(store: KeyStore) {
    this.#store = store
  }

  /** Returns whether the key's value means the same as b[start, end), or undefined if the limit does not allow a verdict. */
  equals(handle: number, b: Uint8Array, start: number, end: number): boolean | undefined {
    const { keys, bytes } = this.#store
    if (handle === 0) return false
    if (keys.valueEquals(handle, b, start, end)) return true
    const length = keys.valueLengthOf(handle)
    this.#parsedBytes += length + end - start
    if (this.#parsedBytes > MAX_PARSED_BYTES) return undefined
    countWork((length + end - start) >> PARSED_BYTES_SHIFT)
    const decode = (value: Uint8Array): string => bytes.utf8(value, 0, value.length)
    const stored = keys.valueOf(handle)
    const json = this.#store.readsOrderMarks ? jsonTextOf(stored, { decode }) : decode(stored)
    return sameJson(json, bytes.utf8(b, start, end))
  }
}
