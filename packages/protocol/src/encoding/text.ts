// Encodes strings so that different strings give different bytes. UTF-8 cannot encode an unpaired surrogate: an encoder
// writes U+FFFD instead, which would make two names collide.
import { CoppiceError } from '../contracts/errors.ts'
import type { BytesPort } from '../contracts/ports.ts'

const SURROGATE = /\p{Surrogate}/u
const SHOWN_CHARS = 64

/** The reason why a string cannot be encoded losslessly, or undefined if it can. */
export function problemOfText(text: string): string | undefined {
  if (text.isWellFormed()) return undefined
  const at = text.search(SURROGATE)
  return `it contains an unpaired surrogate (\\u${text.charCodeAt(at).toString(16)} at ${at}), which UTF-8 cannot encode`
}

/**
 * Returns the UTF-8 bytes of a name, a key or a prefix. Throws INVALID_ARGUMENT if the string is not well-formed
 * Unicode. `what` describes the string in the error message.
 */
export function utf8Of(text: string, what: string, port: { encode(text: string): Uint8Array }): Uint8Array {
  const problem = problemOfText(text)
  if (problem === undefined) return port.encode(text)
  const shown = JSON.stringify(text.slice(0, SHOWN_CHARS))
  throw new CoppiceError(`${what} ${shown}: ${problem}`, { code: 'INVALID_ARGUMENT', outcome: 'not-applied' })
}

/** Returns the UTF-8 bytes of a text in a core, which has no `TextEncoder`. */
export function encodeUtf8(port: BytesPort, text: string): Uint8Array {
  const bytes = new Uint8Array(port.utf8Length(text))
  port.writeUtf8(bytes, text, 0)
  return bytes
}
