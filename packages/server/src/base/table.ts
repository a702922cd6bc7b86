// Colours and tables for a terminal. NO_COLOR disables colours.
import { coloured, onOneLine, type Colour } from './terminal.ts'

/** The check in `styleText` would let FORCE_COLOR overrule NO_COLOR. */
function isColoured(stream: NodeJS.WriteStream): boolean {
  const { NO_COLOR, FORCE_COLOR, TERM } = process.env
  if (NO_COLOR !== undefined && NO_COLOR !== '') return false
  if (FORCE_COLOR !== undefined && FORCE_COLOR !== '0') return true
  return stream.isTTY === true && TERM !== 'dumb'
}

/** The text in colour when `stream` shows colours. Print the result with `print` or `note`. */
export function paint(colour: Colour, text: string, stream: NodeJS.WriteStream = process.stdout): string {
  return isColoured(stream) ? coloured(colour, text) : text
}

/** Formats a table with aligned columns. Numbers are right-aligned. */
export function table(headings: readonly string[], rows: readonly (readonly (string | number)[])[]): string {
  const cells = rows.map((row) => row.map((cell) => onOneLine(String(cell))))
  const widths = headings.map((heading, i) =>
    cells.reduce((most, row) => Math.max(most, row[i]!.length), heading.length),
  )
  const isNumeric = headings.map((_, i) => rows.length > 0 && rows.every((row) => typeof row[i] === 'number'))
  const pad = (text: string, i: number): string => (isNumeric[i] ? text.padStart(widths[i]!) : text.padEnd(widths[i]!))
  const head = paint('bold', headings.map(pad).join('  ').trimEnd())
  return [head, ...cells.map((row) => row.map(pad).join('  ').trimEnd())].join('\n')
}
