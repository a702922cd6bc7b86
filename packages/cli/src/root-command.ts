// The coppice command without its subcommands: the global options and the handling of usage errors.
import { readFileSync } from 'node:fs'
import { withoutSecrets } from '@coppice/protocol'
import { forTerminal } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { withArgumentsOnOneLine } from './base/arguments.ts'
import { paint } from './base/output.ts'
import { HELP_COLUMNS, HelpedCommand } from './help/layout.ts'

const { version } = JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8')) as { version: string }

/** An unknown option with an attached value that may be a password, as in etcdctl's `--user=NAME:PASSWORD`. */
const SECRET_OPTION = /(unknown option '(?:[\w-]*(?:user|pass|token|secret|auth)[\w-]*=|-u(?=[^']*:))).*'/s

function writeUsageError(text: string, write: (text: string) => void): void {
  const shown = withoutSecrets(text).replace(SECRET_OPTION, "$1…'")
  write(forTerminal(paint('red', withArgumentsOnOneLine(shown, process.argv), process.stderr)))
}

/** Creates the root command. Subcommands inherit its help, output and exit settings. */
export function rootCommand(): Command {
  return (
    new HelpedCommand('coppice')
      .description('A linearizable, exactly-once, self-healing key-value store and the tools around it')
      .version(version)
      .option('-o, --output <format>', 'table or json')
      .option('--timeout <duration>', 'timeout of each call, including retries: 500ms, 10s, 2m')
      .option(
        '--config <addresses>',
        "the cluster's URL, or its config servers HOST:PORT,… (default: the cluster whose server is in --data)",
      )
      .option('--data <dir>', 'data directory of the dev cluster or of the server (default: ./coppice-data)')
      .option('--group <name>', 'the group (replicated state machine) to use (default: main)')
      .option(
        '--zone <name>',
        'zone of this process: a client reads from a replica in it, and a replica registers in it',
      )
      .option(
        '--token <text>',
        'access token; prefer --token-file or COPPICE_TOKEN, because other users can see arguments',
      )
      .option('--token-file <file>', 'read the access token from the first line of this file; - reads stdin')
      .showHelpAfterError('(see --help)')
      .configureOutput({
        outputError: writeUsageError,
        getOutHelpWidth: () => process.stdout.columns ?? HELP_COLUMNS,
        getErrHelpWidth: () => process.stderr.columns ?? HELP_COLUMNS,
      })
      // Commander would otherwise exit the process, with code 1 for a usage error.
      .exitOverride()
  )
}
