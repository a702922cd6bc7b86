// The help that belongs to no single command: the overview of `coppice --help`, and the topics of `coppice help`.
import { EXIT } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { settingOptions } from '../settings/flags.ts'
import type { Layout } from './layout.ts'

interface Topic {
  readonly title: string
  text(program: Command, layout: Layout): string
}

/** One screen: the commands of the first section with their descriptions, and the names of all others. */
export function overview(program: Command, layout: Layout): string {
  const [everyday, ...others] = sectionsOf(program, layout)
  const names = (commands: Command[]): string => commands.map((command) => command.name()).join(', ')
  return `Usage: coppice [options] <command>
${layout.prose(program.description())}

${everyday![0]}:
${layout.columns(everyday![1].map((command) => [command.name(), command.description()]))}

More commands:
${layout.columns(others.map(([heading, commands]) => [heading, names(commands)]))}

${layout.prose('"coppice help COMMAND" shows the flags and examples of a command.')}
${layout.prose(`"coppice help TOPIC" explains: ${[...TOPICS.keys()].join(', ')}.`)}
`
}

function sectionsOf(program: Command, layout: Layout): [heading: string, commands: Command[]][] {
  return [...Map.groupBy(layout.visibleCommands(program), (command) => command.helpGroup())]
}

function commands(program: Command, layout: Layout): string {
  const described = (command: Command): [string, string] => [command.name(), command.description()]
  return sectionsOf(program, layout)
    .map(([heading, each]) => `${heading}:\n${layout.columns(each.map(described))}`)
    .join('\n\n')
}

function options(program: Command, layout: Layout): string {
  const rows = layout.visibleOptions(program).map((each) => [each.flags, layout.optionDescription(each)] as const)
  return layout.prose(`Every command takes these flags, before or after its name:

${layout.columns(rows)}

A flag that is not given comes from COPPICE_OUTPUT, COPPICE_TIMEOUT, COPPICE_CONFIG (or COPPICE_URL), COPPICE_DATA,
COPPICE_GROUP, COPPICE_ZONE, COPPICE_TOKEN or COPPICE_TOKEN_FILE, or else from ./coppice.json. --config and --data each
name the cluster, so either flag overrules the cluster and the token of the environment.`)
}

function settings(_program: Command, layout: Layout): string {
  return layout.prose(`The commands that run servers take these flags: dev, init, join, run, recover and server. "server
configsvc" lacks those that concern only replicas.

${layout.columns(settingOptions().map(({ flags, description }) => [flags, description]))}

The flag of a list may be repeated. A flag that is not given comes from the environment, such as COPPICE_BACKUP_TO, or
else from ./coppice.json, such as "backupTo". A host of "coppice init" or "coppice join" stores most of these flags, so
"coppice run" need not repeat them.

A server reads its settings when it starts. To change one, stop the command that runs the server, and start it again with
the new flag, on one host at a time: "coppice run --data /var/lib/coppice --history 1GiB". "coppice run --unset history"
removes a stored setting.`)
}

const CONVENTIONS = `ls and list mean the same. So do rm, del, delete and remove, which also stand for revoke. -y is short for
--yes, as in "coppice group rm shop -y".

A prefix of keys or locks is given as in "coppice kv ls --prefix users/", or as in "coppice kv ls users/ --prefix".
kv ls, count, du, watch, diff and undo, and locks, also accept the prefix without any flag. kv import, kv export and
token create take only the first form.

A duration has a unit: 500ms, 10s, 2m, 1h, 90d. A bare number other than 0 is refused, in flags, variables, coppice.json
and transactions. A size is a number of bytes, or has a unit: 1GB is 1,000,000,000 bytes, and 1GiB or 1Gi is
1,073,741,824. A point in the past is a version, a duration before now, or a timestamp.

A command line that could mean two things is refused with exit code 2, and the error shows how to write each meaning.
Keys and prefixes are not patterns, so "coppice kv ls 'users/*'" needs --literal if the * is part of the name. The flags
of coppice come before the program of lock and elect, and -- comes before a program that has flags. A path that looks
like a subcommand or a prefix begins with ./, as in "coppice backup ./status". "coppice kv put KEY @name" is refused if a
file of that name exists; pass the file or the text through stdin, with "coppice kv put KEY -".

A command that a message offers, such as an "undo:" line, repeats the cluster and the group that your flags or variables
named. It leaves out --token. If you type a command or flag of etcdctl or consul, nothing runs, and the error names its
equivalent.

Data goes to stdout, and everything else to stderr. Warnings do not change the exit code. With -o json, the error of a
failed command has them in its field "warnings".

Keys, values, names and paths cannot control your terminal: their control characters are printed as escapes, such as
\\x1b, and -o json gives their exact text.

coppice.json, transactions, histories and exported files are read as UTF-8, or as UTF-16 with a byte-order mark. A file
in another encoding is rejected with the line of the first invalid byte. Values are bytes, and are stored unchanged.`

const EXIT_MEANINGS: Readonly<Record<keyof typeof EXIT, string>> = {
  ok: 'Success.',
  error: 'An error that has no code of its own.',
  usage: 'Invalid usage, or a key or value is too large.',
  notFound: 'Not found.',
  conditionNotMet:
    'A condition was not met: a comparison failed, the lock is busy or was lost, states differ, a history is not linearizable, a change was rejected, or "coppice doctor" found a problem.',
  noQuorum: 'No quorum: the cluster could not decide or respond in time, and nothing was changed.',
  outcomeUnknown:
    'Unknown outcome: the write or change was sent, but no response arrived in time. It took effect once or not at all. Check the state before you repeat a write, unless it had an idempotency key.',
  auth: 'The cluster is secured, and the token is missing, has expired or does not allow the request.',
  incomplete:
    'Incomplete: kv import, kv export, kv undo, kv purge-history, backup, restore or recover left something out and listed it, or a client wrote to etcd during import.',
  interrupted: 'Interrupted.',
}

function exitCodes(_program: Command, layout: Layout): string {
  const names = Object.keys(EXIT) as (keyof typeof EXIT)[]
  return layout.prose(`${layout.columns(names.map((name) => [String(EXIT[name]), EXIT_MEANINGS[name]]))}

lock and elect exit with the exit code of the command that they run.

When the reader of stdout exits, as head does, a command that only prints data exits with 0. All other commands finish
their work, and exit with their usual code.`)
}

/** No command may have the name of a topic. */
export const TOPICS: ReadonlyMap<string, Topic> = new Map([
  ['commands', { title: 'Commands', text: commands }],
  ['options', { title: 'Global options', text: options }],
  ['settings', { title: 'Server settings', text: settings }],
  ['conventions', { title: 'Conventions', text: (_program, layout) => layout.prose(CONVENTIONS) }],
  ['exit-codes', { title: 'Exit codes', text: exitCodes }],
])
