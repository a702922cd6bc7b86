// A compared value that omits a field matches only a value whose writer has omitted it too. The stored JSON therefore
// marks each generated default with a space on both sides, and the store compares it with a pattern (value-pattern.ts).
// Such a text also ends with a space, so that a reader need not search it for marks.
import { fieldOf, isObject } from '../../values/value-paths.js'

/**
 * The store matches only values of up to eight times a pattern's size. This suffix, a head that no value has, makes room
 * for four times the length of the generated defaults.
 */
export const roomFor = (generatedLength: number): string => `\0${'!'.padEnd(generatedLength / 2)}\0`

/** `head` is the comma and the name before a generated part, and `blank` is what the writer gave in its place. */
type Format = (head: string, part: unknown, blank: unknown) => string

export const asMarked: Format = (head, part) => `${head} ${JSON.stringify(part)} `

/** Accepts any marked part, and what the writer gave, which is all that earlier releases stored. */
export const asPattern: Format = (head, _, blank) =>
  blank === undefined ? `\0${head} \0` : `${head}\0 \0\0${JSON.stringify(blank)}\0`

/** Returns the text of the JSON data `filled`, whose parts are generated where it differs from `given`. */
export function formatJson(format: Format, filled: unknown, given: unknown, head = ''): string {
  if (filled === given) return head + JSON.stringify(given)
  if (!isObject(filled) || !isObject(given)) return format(head, filled, given)
  const isArray = Array.isArray(filled)
  const parts = Object.entries(filled).map(([name, part], i) =>
    formatJson(format, part, fieldOf(given, name), (i > 0 ? ',' : '') + (isArray ? '' : `${JSON.stringify(name)}:`)),
  )
  return head + (isArray ? `[${parts.join('')}]` : `{${parts.join('')}}`)
}

/** Hides the spaces within strings, so that only the marks remain. */
const onlyMarks = (json: string): string =>
  json.trim().replace(/"[^"\\]*(\\.[^"\\]*)*"/g, (text) => text.replaceAll(' ', '\0'))

/** Removes the content of the marked parts. */
export const withoutMarked = (json: string): string => onlyMarks(json).replace(/ [^ ]+ /g, ' ')

/** Whether `given` is the stored text, in which it may omit any marked field. */
export function equalsOrOmits(stored: string, given: string): boolean {
  const wanted = onlyMarks(given)
  let removed = 0
  const keepIfGiven = (marked: string, at: number): string => {
    const field = marked.replaceAll(' ', '')
    const kept = wanted.startsWith(field, at - removed) ? field : ''
    removed += marked.length - kept.length
    return kept
  }
  return onlyMarks(stored).replace(/,?"[^"]*": [^ ]+ /g, keepIfGiven) === wanted
}
