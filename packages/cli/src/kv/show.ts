// Formats bytes for a terminal or for JSON: as text if they are valid UTF-8, and otherwise escaped or as base64.
import { onOneLine } from '../base/output.ts'

const strict = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** The text of bytes that are UTF-8; undefined otherwise. */
export function textOf(bytes: Uint8Array): string | undefined {
  try {
    return strict.decode(bytes)
  } catch {
    return undefined
  }
}

/** A field of JSON output: `name`, or `nameBase64` when the bytes are not UTF-8. */
export function jsonField(name: string, bytes: Uint8Array | undefined): Record<string, string | null> {
  if (bytes === undefined) return { [name]: null }
  const text = textOf(bytes)
  return text === undefined ? { [`${name}Base64`]: Buffer.from(bytes).toString('base64') } : { [name]: text }
}

/** A name on one line: control characters and bytes that are not UTF-8 escaped. */
export function shownName(bytes: Uint8Array): string {
  return onOneLine(textOf(bytes) ?? Buffer.from(bytes).toString('latin1'))
}

/** The maximum number of characters shown of a value. */
const SHOWN_CHARS = 60

/** Formats a value on one line, truncated if it is long. */
export function shownValue(bytes: Uint8Array): string {
  // No character has more than four bytes.
  const shown = shownName(bytes.length > 4 * SHOWN_CHARS ? bytes.subarray(0, 4 * SHOWN_CHARS) : bytes)
  if (shown.length <= SHOWN_CHARS && bytes.length <= 4 * SHOWN_CHARS) return `"${shown}"`
  return `"${shown.slice(0, SHOWN_CHARS)}…" (${bytes.length} bytes)`
}

/** Formats an age with a single unit. */
export function agoText(ms: number): string {
  const seconds = Math.floor(ms / 1_000)
  if (seconds < 120) return `${seconds}s`
  if (seconds < 7_200) return `${Math.floor(seconds / 60)}m`
  return seconds < 172_800 ? `${Math.floor(seconds / 3_600)}h` : `${Math.floor(seconds / 86_400)}d`
}
