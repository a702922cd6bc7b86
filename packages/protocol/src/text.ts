// Text as bytes, where different text must be different bytes. UTF-8 has none for half of a
// surrogate pair: an encoder writes U+FFFD instead, and two names would become one.
import { CoppiceError } from './errors.js'

const SURROGATE = /\p{Surrogate}/u
const SHOWN_CHARS = 64

/**
 * What keeps text from having bytes of its own; undefined: nothing.
 * @internal
 */
export function problemOfText(text: string): string | undefined {
  // Node 20 has it, the types of ES2023 have not.
  if ((text as unknown as { isWellFormed(): boolean }).isWellFormed()) return undefined
  const at = text.search(SURROGATE)
  return `it contains an unpaired surrogate (\\u${text.charCodeAt(at).toString(16)} at ${at}), which UTF-8 cannot encode`
}

/**
 * The bytes of a name, a key or a prefix. Throws INVALID_ARGUMENT for text that has none of its
 * own; `what` names it.
 * @internal
 */
export function utf8Of(text: string, what: string, port: { encode(text: string): Uint8Array }): Uint8Array {
  const problem = problemOfText(text)
  if (problem === undefined) return port.encode(text)
  const shown = JSON.stringify(text.slice(0, SHOWN_CHARS))
  throw new CoppiceError(`${what} ${shown}: ${problem}`, { code: 'INVALID_ARGUMENT', outcome: 'not-applied' })
}
