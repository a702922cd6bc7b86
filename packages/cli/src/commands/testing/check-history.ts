// coppice check-history: checks whether a recorded history is linearizable.
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { settingsFor } from '../../base/context.ts'
import { note, paint, print, printJson } from '../../base/output.ts'
import { fileName, jsonProblem, readText } from '../../base/text-file.ts'

const DEFAULT_TIMEOUT_MS = 60_000

export function addCheckHistory(program: Command): void {
  program
    .command('check-history')
    .description('check whether a recorded history of reads, writes, cas and appends is linearizable')
    .argument('<file>', 'JSON lines in real-time order; - reads stdin')
    .addHelpText(
      'after',
      `
One event a line:
  {"process":3,"type":"invoke"|"ok"|"fail"|"info","f":"read"|"write"|"cas"|"append",
   "key":"x","value":…}
A cas has "value":[old,new]. A read has its value in the ok event, or null if the key is absent. For a cas, fail means
that the comparison failed; for other operations, that they never took effect. After info, or without a response, an
operation may take effect at any later time or never.

Prints linearizable (exit code 0), not linearizable with the smallest offending part (4), or unknown when --timeout (default 60s)
has passed (1). A history that cannot be read is a usage error (2) that names the line.`,
    )
    .action(async (file: string, _flags, command: Command) => {
      const settings = settingsFor(command)
      const text = readText(file)
      const { checkHistory, HistoryError, parseHistory } = await import('@coppice/sim')
      let operations
      try {
        operations = parseHistory(text)
      } catch (error) {
        if (!(error instanceof HistoryError)) throw error
        throw new ExitError(EXIT.usage, `${fileName(file)}: ${error.message}${hint(text, error.line)}`)
      }
      if (operations.length === 0) throw new ExitError(EXIT.usage, `${fileName(file)} has no operations to check`)
      const deadline = performance.now() + (settings.timeoutMs ?? DEFAULT_TIMEOUT_MS)
      const result = checkHistory(operations, { budget: () => performance.now() < deadline })
      const json = settings.output === 'json'
      switch (result.verdict) {
        case 'ok':
          if (json) printJson({ verdict: 'linearizable', operations: result.operations, keys: result.keys })
          else print(paint('green', 'linearizable'))
          return
        case 'illegal':
          if (json)
            printJson({ verdict: 'not linearizable', key: result.key, part: result.part, message: result.message })
          else print(`${paint('red', 'not linearizable')}\n${result.message}`)
          process.exitCode = EXIT.conditionNotMet
          return
        case 'unknown':
          if (json) printJson({ verdict: 'unknown', keys: result.keys })
          else print(paint('yellow', 'unknown'))
          note(
            `out of time; undecided keys: ${result.keys.slice(0, 10).join(', ')}${result.keys.length > 10 ? ', …' : ''}`,
          )
          process.exitCode = EXIT.error
      }
    })
}

/** Returns a hint for a line that is not valid JSON. */
function hint(text: string, line: number): string {
  if (text.trimStart().startsWith('[')) return '; a history must have one event per line, not a JSON array'
  const problem = jsonProblem(text.split('\n')[line - 1] ?? '')
  return problem === undefined ? '' : `; ${problem.replace('line 1, ', '')}`
}
