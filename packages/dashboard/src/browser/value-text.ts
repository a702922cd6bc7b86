// Converts between bytes, given in hexadecimal, and the text in which a person reads and edits them.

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
  return text.replace(/[\p{Cc}\p{Cf}]/gu, (char) =>
    char === '\n' ? '\\n' : `\\u{${char.codePointAt(0)!.toString(16)}}`,
  )
}

/** Whether a text field keeps these bytes as they are. It turns every line end into \n. */
export function isEditableText(hex: string): boolean {
  const text = textOf(hex)
  return hexOf(text) === hex && !text.includes('\r')
}

export function isJson(hex: string): boolean {
  try {
    JSON.parse(textOf(hex))
    return true
  } catch {
    return false
  }
}

export function bestFormat(hex: string): Format {
  // A value that was cut short can end within a character.
  if (/\ufffd[^]|[^\P{Cc}\s]/u.test(textOf(hex))) return 'bytes'
  return isJson(hex) && /^\s*[[{]/.test(textOf(hex)) ? 'json' : 'text'
}

export function render(hex: string, format: Format): string {
  if (format === 'bytes') return (hex.match(/.{1,32}/g) ?? []).map((line) => pairsOf(line).join(' ')).join('\n')
  return format === 'json' && isJson(hex) ? indented(textOf(hex)) : textOf(hex)
}

/** Throws if the text is not in this format. JSON is stored without white space. */
export function parse(text: string, format: Format): string {
  if (format === 'text') return hexOf(text)
  if (format === 'json') {
    JSON.parse(text)
    return hexOf(tokensOf(text).join(''))
  }
  const hex = text.replace(/\s/g, '').toLowerCase()
  if (/^[\da-f]*$/.test(hex) && hex.length % 2 === 0) return hex
  throw new Error('Bytes must be pairs of hexadecimal digits.')
}

/** JSON is laid out token by token, because parsing it would round large numbers and reorder fields. */
function tokensOf(json: string): string[] {
  return json.match(/"[^"\\]*(?:\\.[^"\\]*)*"|\[\]|\{\}|[[\]{},:]|[^\s[\]{},:]+/g) ?? []
}

const MAX_INDENT = 16

function indented(json: string): string {
  let depth = 0
  const line = (): string => `\n${'  '.repeat(Math.min(depth, MAX_INDENT))}`
  const laidOut = tokensOf(json).map((token) => {
    const step = '[{'.includes(token) ? 1 : ']}'.includes(token) ? -1 : 0
    depth += step
    if (step < 0) return line() + token
    return step > 0 || token === ',' ? token + line() : token === ':' ? ': ' : token
  })
  return laidOut.join('')
}
