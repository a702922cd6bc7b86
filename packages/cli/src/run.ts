// Runs the coppice command and turns a failure into a message and an exit code.
import { setCommandTarget, EXIT, exitCodeOf, failureJson, messageOf, sendResult } from '@coppice/server/internal/base'
import { CommanderError, type Command } from 'commander'
import { checkArguments, withArgumentsOnOneLine } from './base/arguments.ts'
import { isJsonWanted, note, paint } from './base/output.ts'
import { holdWarnings, takeWarnings, warn } from './base/warnings.ts'
import { refuseDoubts } from './convention/doubts.ts'
import { hintsFor } from './convention/hints.ts'
import { applyConvention } from './convention/index.ts'
import { pathOf, readLine } from './convention/line.ts'
import { withPrefixAsOption } from './convention/prefix.ts'
import { COMMAND_LOADERS, commandNameIn } from './lazy-commands.ts'
import { rootCommand } from './root-command.ts'

/** The errors of a line that may have been typed as for another program. */
const MISSPELLINGS = ['unknownCommand', 'unknownOption', 'excessArguments', 'missingArgument', 'invalidArgument'].map(
  (code) => `commander.${code}`,
)

/** Runs the command; resolves with its exit code. */
export async function run(argv: readonly string[]): Promise<number> {
  const program = await programFor(argv.slice(2))
  const args = withPrefixAsOption(program, argv.slice(2))
  const line = readLine(program, args)
  // A hint knows better than a similar name, such as `restart` for `start`.
  if (line.command.commands.length > 0 && line.operands.length > 0)
    line.command.showSuggestionAfterError(hintsFor([...pathOf(line.command), line.operands[0]!.text]).length === 0)
  // A line may be refused before commander has read its flags.
  const flags = { output: line.options.findLast(({ option }) => option.long === '--output')?.value }
  program.hook('preAction', (_program, command) => {
    // With JSON output, stderr of a failed command is one JSON text. Servers and schedules do not end, so they warn now.
    const isEndless = command.options.some(({ long }) => long === '--log-level') || 'every' in command.opts()
    if (isJsonWanted(flags) && !isEndless) holdWarnings()
  })
  try {
    checkArguments(argv)
    refuseDoubts(line, args)
    await program.parseAsync([...argv.slice(0, 2), ...args])
    for (const message of takeWarnings()) warn(message)
    return Number(process.exitCode ?? EXIT.ok)
  } catch (error) {
    const warnings = takeWarnings()
    if (error instanceof CommanderError) {
      if (error.exitCode === 0) return EXIT.ok
      if (MISSPELLINGS.includes(error.code)) for (const hint of hintsFor(program.args)) note(hint)
      return EXIT.usage
    }
    const message = withArgumentsOnOneLine(messageOf(error), argv)
    note(isJsonWanted(flags) ? failureJson(error, warnings) : `${paint('red', 'error:', process.stderr)} ${message}`)
    sendResult({ failure: messageOf(error) })
    return exitCodeOf(error)
  } finally {
    setCommandTarget()
  }
}

/**
 * Builds the program. If the arguments name a subcommand, only that subcommand is loaded, and `--version` needs none.
 * Otherwise all subcommands are loaded.
 */
async function programFor(args: readonly string[]): Promise<Command> {
  const program = rootCommand()
  if (args.length === 1 && args[0] === '--version') return program
  const load = COMMAND_LOADERS.get(commandNameIn(args, program) ?? '')
  if (load === undefined) return (await import('./program.ts')).buildProgram()
  const add = await load()
  add(program)
  return applyConvention(program)
}
