// Remembers the text views of large mergeable values between merges, with their indexes. It is outside the replicated
// state, and no answer depends on it.
import type { BytesPort, Index } from '@coppice/protocol'
import { Utf8Text } from './utf8-text.ts'

/**
 * The total length of the values whose texts and lists stay parsed, in characters. Parsed texts take several times as much
 * memory. The value that was merged last is kept whatever its length.
 */
const MAX_PARSED_CHARS = 8 * 1_024 * 1_024
/** The number of a value's earlier versions whose texts and lists stay parsed, as the ancestors of concurrent edits. */
const MAX_EARLIER = 32

export class TextCache {
  readonly #bytes: BytesPort
  /** Keyed by each value's buffer, which never changes. An entry lives as long as its buffer. */
  readonly #texts = new WeakMap<Uint8Array, Utf8Text>()
  /** The values that have parsed texts, least recently used first, and their total length. */
  readonly #parsed = new Set<Utf8Text>()
  #parsedChars = 0

  constructor(bytes: BytesPort) {
    this.#bytes = bytes
  }

  /** Returns the view of a large value. */
  of(large: Uint8Array): Utf8Text {
    let text = this.#texts.get(large)
    if (text === undefined) this.#texts.set(large, (text = Utf8Text.of(this.#bytes, large)))
    return text
  }

  /** Records that `next`, which is now stored in the buffer `large`, has replaced `previous`, the value of `version`. */
  replaced(previous: Utf8Text, version: Index, next: Utf8Text, large: Uint8Array): void {
    const text = next.over(large)
    this.#texts.set(large, text)
    if (text.index.hasTexts) {
      const earlier = [{ version, index: previous.index }, ...previous.earlier.slice(0, MAX_EARLIER - 1)]
      // Versions share most of their chunks. The others may take as much memory as the value itself.
      let chars = text.index.replacedChars
      for (const each of earlier) {
        if (chars > text.length) break
        text.earlier.push(each)
        chars += each.index.replacedChars
      }
    }
    this.#remove(previous)
    this.used(text)
  }

  /** Must be called after a merge has read a value. Drops the parsed texts of other values that exceed the limit. */
  used(text: Utf8Text): void {
    this.#remove(text)
    if (!text.index.hasTexts || this.#texts.get(text.bytes) !== text) return
    this.#parsed.add(text)
    this.#parsedChars += text.length
    for (const oldest of this.#parsed) {
      if (oldest === text || this.#parsedChars <= MAX_PARSED_CHARS) return
      this.#remove(oldest)
      this.#texts.delete(oldest.bytes)
    }
  }

  #remove(text: Utf8Text): void {
    if (this.#parsed.delete(text)) this.#parsedChars -= text.length
  }
}
