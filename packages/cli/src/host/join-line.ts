// Reads the line with which a host joins. It holds a secret, so it comes from a file, the environment or stdin, and never
// from an argument.
import { createInterface } from 'node:readline'
import type { JoinLine } from '@coppice/server/authority'
import { parseClusterUrl } from '@coppice/clerk'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import { note } from '../base/output.ts'
import { readText } from '../base/text-file.ts'

const VARIABLE = 'COPPICE_JOIN'

/**
 * Reads the join line from `file` (the value of --from), or else from the environment or stdin. A usage error describes
 * what is missing, and never quotes the line, which contains a secret.
 */
export async function joinLineFrom(file: string | undefined): Promise<JoinLine> {
  const fromEnv = process.env[VARIABLE]
  if (file !== undefined) return parsed(readText(file), file)
  if (fromEnv !== undefined && fromEnv !== '') return parsed(fromEnv, VARIABLE)
  if (process.stdin.isTTY === true) note('Paste the line that "coppice init" or "coppice invite" printed:')
  return parsed(await firstLine(), 'stdin')
}

function parsed(text: string, source: string): JoinLine {
  if (text.trim() === '')
    throw new ExitError(EXIT.usage, `${source} is empty: expected the line that "coppice init" or "invite" printed`)
  const wanted = 'the line that "coppice init" or "invite" printed begins with coppice:// and ends with #join-…'
  if (!text.trim().startsWith('coppice://'))
    throw new ExitError(EXIT.usage, `${source} does not contain a join line: ${wanted}`)
  const { configServers, ca, join } = parseClusterUrl(text.trim())
  if (ca !== undefined && join !== undefined) return { configServers, ca, secret: join }
  const missing = ca === undefined ? 'no ?ca=sha256:…' : 'no #join-…'
  throw new ExitError(EXIT.usage, `the line from ${source} has ${missing}: ${wanted}`)
}

async function firstLine(): Promise<string> {
  // Leaving the loop does not close the interface, and an open one keeps the process alive on a terminal.
  using lines = createInterface({ input: process.stdin })
  for await (const line of lines) if (line.trim() !== '') return line
  return ''
}
