// Keeps users' text as text on a terminal. Keys, values, names and paths may contain any character, so everything that
// the command prints passes through `forTerminal`, and only the command's own colours become escape sequences.
import { styleText } from 'node:util'
import { onOneLine, UNSAFE_CHARS } from '@coppice/protocol'

export { onOneLine }

export type Colour = Parameters<typeof styleText>[0]

/** Stands for the start of a colour code until the text is printed. It is random, so that no stored text contains it. */
const COLOUR_MARK = `\0${Math.random().toString(36).slice(2)}${Math.random().toString(36).slice(2)}[`

/** Escapes all control characters except line feeds and tabs, and turns the marks of `coloured` into colours. */
export function forTerminal(text: string): string {
  const safe = (part: string): string => part.replace(/[^\n\t]+/g, onOneLine)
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
  return JSON.stringify(value, undefined, indent).replace(UNSAFE_CHARS, (char) =>
    char === '\n' ? char : `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}
