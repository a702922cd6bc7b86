// The coppice command without its subcommands: the global options and the general help.
import { readFileSync } from 'node:fs'
import { withoutSecrets } from '@coppice/protocol'
import { forTerminal } from '@coppice/server/internal/base'
import { Command, Help, type Option } from 'commander'
import { withArgumentsOnOneLine } from './base/arguments.ts'
import { paint } from './base/output.ts'

const { version } = JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8')) as { version: string }

/** An unknown option with an attached value that may be a password, as in etcdctl's `--user=NAME:PASSWORD`. */
const SECRET_OPTION = /(unknown option '(?:[\w-]*(?:user|pass|token|secret|auth)[\w-]*=|-u(?=[^']*:))).*'/s

function writeUsageError(text: string, write: (text: string) => void): void {
  const shown = withoutSecrets(text).replace(SECRET_OPTION, "$1…'")
  write(forTerminal(paint('red', withArgumentsOnOneLine(shown, process.argv), process.stderr)))
}

const UNITS = [
  ['h', 3_600_000],
  ['m', 60_000],
  ['s', 1_000],
] as const

/** Shows the default of a duration as a user would type it. */
function optionDescription(option: Option): string {
  const ms: unknown = option.defaultValue
  if (option.flags.endsWith('<duration>') && typeof ms === 'number') {
    const [unit, size] = UNITS.find(([, each]) => ms >= each && ms % each === 0) ?? ['ms', 1]
    option.defaultValueDescription ??= `${ms / size}${unit}`
  }
  return new Help().optionDescription(option)
}

/** Creates the root command. Subcommands inherit its help, output and exit settings. */
export function rootCommand(): Command {
  return (
    new Command('coppice')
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
      .addHelpText(
        'after',
        `
Settings come from flags, then COPPICE_OUTPUT, COPPICE_TIMEOUT, COPPICE_CONFIG (or COPPICE_URL), COPPICE_DATA, COPPICE_GROUP,
COPPICE_ZONE, COPPICE_TOKEN and COPPICE_TOKEN_FILE, then ./coppice.json, then defaults. --config and --data each name the cluster,
so either flag overrules the cluster and the token of the environment. Data goes to stdout, everything else to stderr.

Exit codes: 0 ok, 1 error, 2 usage, 3 not found, 4 condition not met, 5 no quorum, 6 outcome unknown, 7 auth,
8 incomplete (something was left out), 130 interrupted.

Examples:
  coppice dev                                        a cluster on this host, until Ctrl-C
  coppice kv put greeting hello && coppice kv get greeting
  coppice status -o json
  coppice lock nightly -- ./backup.sh
  coppice elect scheduler -- ./scheduler`,
      )
      .showHelpAfterError('(see --help)')
      // Global options may come before or after the subcommand.
      .configureHelp({ showGlobalOptions: true, optionDescription })
      .configureOutput({ outputError: writeUsageError })
      // Commander would otherwise exit the process, with code 1 for a usage error.
      .exitOverride()
  )
}
