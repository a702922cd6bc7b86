// Passes a machine's output to the terminal of `coppice dev`, through a file of JSON lines that all its servers append to.
import { appendFileSync } from 'node:fs'

/** One line of the file that COPPICE_DEV_OUTPUT names. */
export interface DevOutput {
  readonly text: string
  /** Several replicas report the same event. Only the first text with this key is shown. */
  readonly key?: string | undefined
}

/** Does nothing outside `coppice dev`. */
export function showInDev(output: DevOutput): void {
  const file = process.env['COPPICE_DEV_OUTPUT']
  try {
    if (file !== undefined) appendFileSync(file, `${JSON.stringify(output)}\n`)
  } catch {
    // The server's log has the same text, and a command must not fail because of its output.
  }
}
