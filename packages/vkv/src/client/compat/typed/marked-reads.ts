// The marked texts (json-pattern.ts) that JSON views have read lately. The encoding of such a value lacks the marks, so a
// condition sends it as a pattern. Other conditions do not, because a pattern needs vkv/11.
import type { TextPort } from '@coppice/protocol'

/** The oldest texts are forgotten above this total length. The newest one is always kept. */
const MAX_LENGTH = 2 * 1024 * 1024

/** Oldest first, and without any spaces. */
const texts = new Set<string>()
let length = 0

/** Returns `json`. */
export function noteIfMarked(json: string): string {
  if (!json.endsWith(' ')) return json
  const text = json.replaceAll(' ', '')
  // Half are forgotten at once, because a Set is slow to find its first element after many deletions.
  if (length > MAX_LENGTH)
    for (const old of texts) if (length > MAX_LENGTH / 2 && texts.delete(old)) length -= old.length
  if (!texts.delete(text)) length += text.length
  texts.add(text)
  return json
}

export const wasReadWithMarks = (encoded: Uint8Array, text: TextPort): boolean =>
  length > 0 && texts.has(text.decode(encoded).replaceAll(' ', ''))
