// Arguments whose bytes are no UTF-8 reach Node as U+FFFD, so that two different keys would become
// one. Where the system keeps the bytes they are looked at again.
import { readFileSync } from 'node:fs'
import { CliError, EXIT } from '@coppice/server/internal/base'

const COMMAND_LINE = '/proc/self/cmdline'

/**
 * Throws a usage error that names an argument which is no UTF-8. `file`: the arguments as they were
 * given, each ended by a zero byte.
 */
export function checkArguments(argv: readonly string[], file = COMMAND_LINE): void {
  if (!argv.some((argument) => argument.includes('\ufffd'))) return
  let given: string[]
  try {
    given = readFileSync(file, 'latin1').split('\0')
  } catch {
    // Not every system has it. Then the text counts as it came.
    return
  }
  const wrong = given.find((argument) => {
    const bytes = Buffer.from(argument, 'latin1')
    return !Buffer.from(bytes.toString()).equals(bytes)
  })
  if (wrong === undefined) return
  const shown = wrong.replace(/[^ -~]/g, (char) => `\\x${char.charCodeAt(0).toString(16).padStart(2, '0')}`)
  throw new CliError(EXIT.usage, `argument "${shown}" is not UTF-8`)
}
