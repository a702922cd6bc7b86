// Reads a token from a file or stdin. This keeps it out of the argument list, which all users of a host can see.
import { readSync } from 'node:fs'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import { fileName, readText } from './text-file.ts'

/** The maximum length of a token that servers accept. */
export const MAX_TOKEN_CHARS = 255
const LINE_FEED = 10

/** The first line of stdin, cached because it can be read only once. */
let ofStdin: string | undefined

/** Reads the first line of a file, or of stdin for "-". The rest of stdin remains available to the command. */
export function readToken(file: string): string {
  const [line = ''] = (file === '-' ? (ofStdin ??= firstLine()) : readText(file)).split('\n', 1)
  const token = line.trim()
  if (token !== '' && token.length <= MAX_TOKEN_CHARS) return token
  const problem = token === '' ? 'is empty' : `has more than ${MAX_TOKEN_CHARS} characters`
  throw new ExitError(EXIT.usage, `--token-file: the first line of ${fileName(file)} ${problem}`)
}

function firstLine(): string {
  const bytes: number[] = []
  const byte = Buffer.alloc(1)
  try {
    while (bytes.length <= MAX_TOKEN_CHARS && readSync(0, byte) === 1 && byte[0] !== LINE_FEED) bytes.push(byte[0]!)
  } catch (error) {
    throw new ExitError(EXIT.usage, `--token-file: stdin cannot be read: ${(error as Error).message}`)
  }
  return Buffer.from(bytes).toString()
}
