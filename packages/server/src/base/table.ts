// Colours and tables for a terminal. NO_COLOR disables colours.
import { styleText } from 'node:util'
import { coloured, onOneLine, type Colour } from './terminal.js'

const isColoured = (stream: NodeJS.WriteStream): boolean => styleText('bold', ' ', { stream }) !== ' '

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
