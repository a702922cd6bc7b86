// The command's output. Data goes to stdout and everything else to stderr. Colours and progress bars appear only on a
// terminal, and NO_COLOR disables colours. These functions escape control characters other than line feeds and tabs, so
// commands use them in place of `process.stdout`. Wrap a key, value, name or path in `onOneLine`, and an argument of a
// printed command in `shellWord`.
import {
  endProgress,
  forTerminal,
  jsonText,
  note,
  onOneLine,
  showProgress,
  paint,
  table,
  deadlineIn,
  poll,
} from '@coppice/server/internal/base'

export type OutputFormat = 'table' | 'json'

/** Whether the flags or the environment ask for JSON. Unlike reading all settings, this cannot fail. */
export function isJsonWanted(flags: { readonly output?: string | undefined }): boolean {
  return (flags.output ?? process.env['COPPICE_OUTPUT']?.trim()) === 'json'
}

/** Writes one line of data to stdout. */
export function print(line: string): void {
  process.stdout.write(`${forTerminal(line)}\n`)
}

export function printJson(value: unknown): void {
  print(jsonText(value, process.stdout.isTTY === true ? 2 : undefined))
}

/** Writes a stored value: byte for byte into a pipe or file, and as text with a line end on a terminal. */
export function printValue(value: string | Uint8Array): void {
  if (process.stdout.isTTY === true) print(Buffer.from(value).toString())
  else process.stdout.write(value)
}

export { jsonText, note, onOneLine, paint, table }

const GONE = ['EPIPE', 'ECONNRESET', 'ERR_STREAM_DESTROYED']
let endsWithReader = false

/**
 * Makes a read-only command exit with code 0 when its reader closes stdout (`| head`). Other commands finish their work
 * and exit with their usual code.
 */
export function endWithReader(): void {
  endsWithReader = true
}

/** Installs the handlers for write errors on stdout and stderr, such as a reader that has exited. */
export function onLostReader(): void {
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (!GONE.includes(error.code ?? '')) {
      note(`error: stdout cannot be written: ${error.message}`)
      process.exit(1)
    }
    if (endsWithReader) process.exit(0)
  })
  process.stderr.on('error', () => undefined) // There is nowhere left to report the error.
}

const FLUSH_MS = 500

/** Resolves when all output has been flushed, or after FLUSH_MS. */
export async function flushed(): Promise<void> {
  const isFlushed = (): boolean => process.stdout.writableLength + process.stderr.writableLength === 0
  await poll(isFlushed, { until: Boolean, everyMs: 10, deadline: deadlineIn(FLUSH_MS) })
}

/** A progress line on stderr that is redrawn in place. Nothing is printed when stderr is not a terminal. */
export class Progress {
  readonly #label: string

  constructor(label: string) {
    this.#label = label
  }

  update(done: number, total: number, tail: string): void {
    if (process.stderr.isTTY !== true) return
    // The complete bar is drawn however recent the last one is.
    if (done >= total) endProgress()
    const width = 28
    const filled = total === 0 ? width : Math.floor((width * done) / total)
    const bar = `${'█'.repeat(filled)}${'░'.repeat(width - filled)}`
    showProgress(`${this.#label} ${bar} ${done}/${total} ${tail}`)
  }

  clear(): void {
    endProgress()
  }
}

export function bytesText(bytes: number): string {
  if (bytes < 1024) return `${bytes} B`
  const units = ['KiB', 'MiB', 'GiB', 'TiB']
  let value = bytes
  let unit = -1
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024
    unit++
  }
  return `${value.toFixed(1)} ${units[unit]}`
}
