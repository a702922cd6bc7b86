// Messages for the operator from a running server. The server may be embedded in a program whose stderr is not queued.
import { writeError } from '@coppice/runtime/server'
import { forTerminal } from './terminal.ts'

/** Like `note`, but never blocks or fails. */
export function serverNote(line: string): void {
  writeError(`${forTerminal(line)}\n`)
}
