// Converts between bytes, given in hexadecimal, and the text in which a person reads and edits them.
import { withLineEndsOf } from './line-ends.ts'

export type Format = 'text' | 'json' | 'bytes'

const pairsOf = (hex: string): string[] => hex.match(/../g) ?? []

export function hexOf(text: string): string {
  return Array.from(new TextEncoder().encode(text), (byte) => byte.toString(16).padStart(2, '0')).join('')
}

export function textOf(hex: string): string {
  const bytes = Uint8Array.from(pairsOf(hex), (pair) => parseInt(pair, 16))
  return new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes)
}

/** One line of text, in which characters that are invisible or reorder their neighbors are escaped. */
export function labelOf(hex: string): string {
  const text = textOf(hex)
  if (hexOf(text) !== hex)
    return hex.replace(/../g, (pair) => (pair >= '20' && pair < '7f' ? textOf(pair) : `\\x${pair}`))
  return text.replace(/\p{RGI_Emoji}|([\p{Cc}\p{Cf}])/gv, escapeControl)
}

export const labelOfText = (text: string): string => labelOf(hexOf(text))

/** An error's text, with its lines and joined letters, and without a terminal's colors. */
export function proseOf(text: string): string {
  return text
    .replace(/\p{Cc}\[[\d;]*m/gu, (code) => (code.startsWith('\u001b') ? '' : code))
    .replace(/\r\n?/g, '\n')
    .replace(/\p{RGI_Emoji}|([[\p{Cc}\p{Cf}]--[\n\t\p{Join_Control}]])/gv, escapeControl)
}

/** A match without `control` is an emoji, whose invisible parts only join the others. */
function escapeControl(match: string, control: string | undefined): string {
  if (control === undefined) return match
  return control === '\n' ? '\\n' : `\\u{${control.codePointAt(0)!.toString(16)}}`
}

/**
 * The bytes of a name in a field of one line that was filled with the label of `filled`. Such a field drops line ends and
 * cannot hold other bytes than text, so the longest start of `filled` whose label is still there stands for those bytes.
 */
export function nameIn(typed: string, filled: string): string {
  for (let end = filled.length; end > 0; end -= 2) {
    const label = labelOf(filled.slice(0, end))
    if (typed.startsWith(label)) return filled.slice(0, end) + hexOf(typed.slice(label.length))
  }
  return hexOf(typed)
}

/** Whether the bytes are valid UTF-8. */
export function isText(hex: string): boolean {
  return hexOf(textOf(hex)) === hex
}

/** Why the text is not in this format; undefined if it is. */
export function problemOf(text: string, format: Format): string | undefined {
  if (format === 'bytes') {
    const digits = text.replace(/\s/g, '')
    return /[^\da-f]/i.test(digits) || digits.length % 2 !== 0
      ? 'Bytes must be pairs of hexadecimal digits.'
      : undefined
  }
  try {
    if (format === 'json') JSON.parse(text.replace(/^\ufeff/, ''))
    return undefined
  } catch (error) {
    return `${(error as Error).message}. For a value that is not JSON, choose Text.`
  }
}

export function bestFormat(hex: string): Format {
  // A value that was cut short can end within a character.
  if (/\ufffd[^]|[^\P{Cc}\s]/u.test(textOf(hex))) return 'bytes'
  return problemOf(textOf(hex), 'json') === undefined && /^\s*[[{]/.test(textOf(hex)) ? 'json' : 'text'
}

export function render(hex: string, format: Format): string {
  if (format === 'bytes') return (hex.match(/.{1,32}/g) ?? []).map((line) => pairsOf(line).join(' ')).join('\n')
  return textOf(hex).replace(/\r\n?/g, '\n')
}

/** The inverse of `render`, for a text that was rendered from `original` and then edited. */
export function parse(text: string, format: Format, original: string): string {
  return format === 'bytes' ? text.replace(/\s/g, '').toLowerCase() : hexOf(withLineEndsOf(textOf(original), text))
}

/** JSON is laid out token by token, because parsing it would round large numbers and reorder fields. */
function tokensOf(json: string): string[] {
  return json.match(/"[^"\\]*(?:\\.[^"\\]*)*"|\[\]|\{\}|[[\]{},:]|[^\s[\]{},:]+/g) ?? []
}

const MAX_INDENT = 16

/** Keeps what surrounds the value, such as a byte order mark and the final line end. */
export function indented(json: string): string {
  let depth = 0
  const line = (): string => `\n${'  '.repeat(Math.min(depth, MAX_INDENT))}`
  const laidOut = tokensOf(json).map((token) => {
    const step = '[{'.includes(token) ? 1 : ']}'.includes(token) ? -1 : 0
    depth += step
    if (step < 0) return line() + token
    return step > 0 || token === ',' ? token + line() : token === ':' ? ': ' : token
  })
  return json.replace(json.trim(), () => laidOut.join(''))
}
