// Keeps users' text as text in a log or on a terminal.

/** Control characters, line separators, and the marks that reverse the direction of text. */
export const UNSAFE_CHARS = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu

/** Escapes all control characters, so that a key, value, name or path stays on its line. */
export function onOneLine(text: string): string {
  return text.replace(UNSAFE_CHARS, (char) => {
    const hex = char.charCodeAt(0).toString(16)
    return char > '\xff' ? `\\u${hex.padStart(4, '0')}` : `\\x${hex.padStart(2, '0')}`
  })
}
