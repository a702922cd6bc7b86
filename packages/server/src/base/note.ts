// Messages for the operator go to stderr, so that stdout carries only data.
import { forTerminal, onOneLine } from './terminal.js'

const ERASE_LINE = '\r\u001b[K'
/** The interval between two lines of progress, on a terminal and in a log. */
const PROGRESS_EVERY_MS = { terminal: 80, log: 10_000 }

/** The time of the last line of progress, or undefined if no work is reporting its progress. */
let progressAt: number | undefined

/** Writes one line for the operator. */
export function note(line: string): void {
  endProgress()
  process.stderr.write(`${forTerminal(line)}\n`)
}

/** Shows the progress of long work. A terminal has one line that is redrawn, and a log gets a line now and then. */
export function showProgress(line: string): void {
  const { isTTY, columns } = process.stderr
  const now = performance.now()
  progressAt ??= isTTY ? -Infinity : now
  if (now - progressAt < PROGRESS_EVERY_MS[isTTY ? 'terminal' : 'log']) return
  progressAt = now
  const text = onOneLine(line)
  // A pseudo-terminal without a size has 0 columns.
  process.stderr.write(isTTY ? ERASE_LINE + text.slice(0, Math.max((columns || 80) - 1, 20)) : `${text}\n`)
}

/** Erases the line of progress. */
export function endProgress(): void {
  if (progressAt !== undefined && process.stderr.isTTY) process.stderr.write(ERASE_LINE)
  progressAt = undefined
}
