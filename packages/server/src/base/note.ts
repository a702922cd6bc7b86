// Messages for the operator go to stderr, so that stdout carries only data.
import { forTerminal, onOneLine } from './terminal.ts'

const ERASE_LINE = '\r\u001b[K'
const REDRAW_MS = 80

/** When the line of progress was drawn, or -Infinity if none is visible. */
let drawnAt = -Infinity

/** Writes one line for the operator. */
export function note(line: string): void {
  endProgress()
  process.stderr.write(`${forTerminal(line)}\n`)
}

/** Shows the progress of long work in one line, which is redrawn. Prints nothing unless stderr is a terminal. */
export function showProgress(line: string): void {
  const { isTTY, columns } = process.stderr
  if (!isTTY || performance.now() - drawnAt < REDRAW_MS) return
  drawnAt = performance.now()
  // A pseudo-terminal without a size has 0 columns.
  process.stderr.write(ERASE_LINE + onOneLine(line).slice(0, Math.max((columns || 80) - 1, 20)))
}

/** Erases the line of progress. */
export function endProgress(): void {
  if (drawnAt !== -Infinity) process.stderr.write(ERASE_LINE)
  drawnAt = -Infinity
}
