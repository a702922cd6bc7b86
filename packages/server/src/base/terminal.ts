// Keeps users' text as text on a terminal. Keys, values, names and paths may contain any character, so everything that
// the command prints passes through `forTerminal`, and only the command's own colours become escape sequences.
import { styleText } from 'node:util'

export type Colour = Parameters<typeof styleText>[0]

/** Control characters, line separators, and the marks that reverse the direction of text. */
const UNSAFE = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu
/** Stands for the start of a colour code until the text is printed. It is random, so that no stored text contains it. */
const COLOUR_MARK = `\0${Math.random().toString(36).slice(2)}${Math.random().toString(36).slice(2)}[`

const hex = (char: string, digits: number): string => char.charCodeAt(0).toString(16).padStart(digits, '0')
const escaped = (char: string): string => (char > '\xff' ? `\\u${hex(char, 4)}` : `\\x${hex(char, 2)}`)

/** Escapes all control characters, so that a key, value, name or path stays on its line. */
export function onOneLine(text: string): string {
  return text.replace(UNSAFE, escaped)
}

/** Escapes all control characters except line feeds and tabs, and turns the marks of `coloured` into colours. */
export function forTerminal(text: string): string {
  const safe = (part: string): string =>
    part.replace(UNSAFE, (char) => (char === '\n' || char === '\t' ? char : escaped(char)))
  return text.split(COLOUR_MARK).map(safe).join('\u001b[')
}

/** Marks a text with a colour. The result must be printed through `forTerminal`. */
export function coloured(colour: Colour, text: string): string {
  // Only the codes around the text are marked, so that an escape sequence inside it stays text.
  const codes = styleText(colour, ' ', { validateStream: false }).replaceAll('\u001b[', COLOUR_MARK)
  return codes.replace(' ', () => text)
}

/** `JSON.stringify`, which also escapes the control characters that JSON allows. `forTerminal` leaves it unchanged. */
export function jsonText(value: unknown, indent?: number): string {
  return JSON.stringify(value, undefined, indent).replace(UNSAFE, (char) =>
    char === '\n' ? char : `\\u${hex(char, 4)}`,
  )
}
